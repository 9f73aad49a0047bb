//! The limits on a run's events and memory.

use crate::environment::node_messages::MAX_MESSAGES_IN_FLIGHT;
use crate::environment::{Environment, MAX_STORED_LOG_ENTRIES};
use crate::monitors::message_storm::{are_most_entries_in_messages, describe_message_storm};
use crate::run::{MAX_EVENTS, Settings};
use crate::verdict::{EarlyEnd, ExpectationResult};

/// A run is aborted after `BASE_EVENT_BUDGET` events, plus one event per 2^`LOG2_NANOS_PER_EXTRA_EVENT`
/// nanoseconds of virtual time, or about 16 million per second. For comparison, three nodes at full
/// load over zero-latency links produce 8 million events per second.
const BASE_EVENT_BUDGET: u64 = 10_000_000;
const LOG2_NANOS_PER_EXTRA_EVENT: u32 = 6;

/// The maximum number of client operations that may await a response at once. Open-loop clients
/// reach the limit if they send faster than the cluster responds.
const MAX_PENDING_CLIENT_OPERATIONS: u32 = 1 << 19;

/// Returns true if the run holds too many messages, entries or requests. Without limits, a system that answers
/// each message with two more would exhaust memory long before the run's virtual time is over.
#[inline]
pub(super) fn holds_too_much(environment: &Environment) -> bool {
    environment.messages.used_slot_count() > MAX_MESSAGES_IN_FLIGHT
        // The first count is an upper bound of the second, and cheaper.
        || environment.stored_entry_count > MAX_STORED_LOG_ENTRIES
            && environment.uncompacted_entry_count() > MAX_STORED_LOG_ENTRIES
        || environment.clients.pending_operation_count() > MAX_PENDING_CLIENT_OPERATIONS
}

/// The number of events that the run may have handled by now. The limit grows with virtual time.
pub(super) fn event_limit(environment: &Environment, settings: &Settings) -> u64 {
    let budget = BASE_EVENT_BUDGET + (environment.now >> LOG2_NANOS_PER_EXTRA_EVENT);
    budget.min(settings.max_events).min(MAX_EVENTS)
}

/// Roughly how many messages wait for a fault to end. A correct sender goes on sending, so they show no storm.
fn blocked_message_count(environment: &Environment) -> usize {
    let blocked = environment.processes.iter().filter(|process| process.is_paused || process.disk.is_stalled);
    let at_nodes: usize = blocked.map(|process| process.inbox.len() + process.deferred_effects.len()).sum();
    at_nodes + environment.interceptor.held_messages().count()
}

/// Describes the first limit that the run has exceeded, if any, as a storm or as a limit of the simulator.
pub(super) fn describe_resource_limit(
    environment: &Environment,
    settings: &Settings,
) -> Option<ExpectationResult> {
    let Environment { counters, messages, clients, now, .. } = environment;
    let (event_count, millis) = (counters.event_count, now / 1_000_000);
    let paused_inboxes =
        environment.processes.iter().filter(|process| process.is_paused).map(|process| process.inbox.len());
    let storm = |description: String| {
        EarlyEnd::MessageStorm.result(&describe_message_storm(environment, &description))
    };
    let limit = |description: String| EarlyEnd::SimulatorLimit.result(&description);
    Some(if event_count >= settings.max_events.min(MAX_EVENTS) {
        limit(format!(
            "{event_count} events, after {millis} ms of virtual time; shorten `run_for` or \
             reduce the load"
        ))
    } else if event_count >= event_limit(environment, settings) {
        let description = format!("{event_count} events within {millis} ms");
        // Either timers or messages can exhaust the event budget. A high message sequence number
        // on some link shows that messages did.
        let storm_messages_per_link = event_count / (environment.processes.len() as u64).pow(2) / 2;
        let is_storm =
            messages.used_values().any(|message| u64::from(message.sequence) > storm_messages_per_link);
        if is_storm { storm(description) } else { EarlyEnd::EventStorm.result(&description) }
    } else if !holds_too_much(environment) {
        return None;
    } else if clients.pending_operation_count() > MAX_PENDING_CLIENT_OPERATIONS {
        limit(format!(
            "more than {MAX_PENDING_CLIENT_OPERATIONS} client operations are pending; \
             reduce the load"
        ))
    } else if paused_inboxes.sum::<usize>() > MAX_MESSAGES_IN_FLIGHT / 2 {
        limit(format!(
            "more than {} messages wait for paused nodes; shorten the `pause`, or use `crash`",
            MAX_MESSAGES_IN_FLIGHT / 2
        ))
    } else if blocked_message_count(environment) > MAX_MESSAGES_IN_FLIGHT / 2 {
        limit(format!(
            "more than {} messages wait for a `hold`, `clog` or `stall_disk`; shorten it, or use \
             `drop` or `crash`",
            MAX_MESSAGES_IN_FLIGHT / 2
        ))
    } else if messages.used_slot_count() > MAX_MESSAGES_IN_FLIGHT {
        storm(format!("more than {MAX_MESSAGES_IN_FLIGHT} messages in flight"))
    } else {
        let description = format!("more than {MAX_STORED_LOG_ENTRIES} entries in logs and messages");
        if are_most_entries_in_messages(environment) {
            storm(description)
        } else {
            limit(format!("{description}; let the nodes take snapshots, or shorten `run_for`"))
        }
    })
}
