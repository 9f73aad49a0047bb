//! Detects and describes a message storm: messages that cause ever more messages.

use crate::environment::Environment;
use crate::environment::node_messages::Envelope;
use crate::verdict::{EarlyEnd, ExpectationResult};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use whitewater_check::observe::{Kind, Role};
use whitewater_scenario::plan::{EXTERNAL_SYSTEM, Plan};

const STEPS_PER_WINDOW: u32 = 5_000;

/// A window is part of a storm if it has more messages than this for each timer, request and other event.
const MAX_MESSAGES_PER_OTHER_EVENT: u32 = 100;

/// A leader that answers each reply at once also has few other events, but only one message on each link.
const MAX_CALM_MESSAGES_PER_NODE: usize = 40;

/// A correct leader that works off a backlog can look like a storm for tens of thousands of steps.
const WINDOWS_PER_STORM: u32 = 30;

/// With more messages in flight, or more entries in logs and messages, one stormy window is enough.
const MAX_MESSAGES_IN_STORMY_WINDOW: usize = 50_000;
const MAX_ENTRIES_IN_STORMY_WINDOW: u64 = 2_000_000;

/// A storm that achieves nothing is no backlog, so these lower limits apply while it grows.
const MAX_FUTILE_MESSAGES_PER_OTHER_EVENT: u32 = 20;
const MAX_FUTILE_MESSAGES_PER_NODE: usize = 8;
const FUTILE_WINDOWS_PER_STORM: u32 = 2;

/// Old messages that arrive together achieve nothing either, so a storm must have replaced its messages this often.
const FUTILE_STEPS_PER_MESSAGE: usize = 4;

/// The simulator stores all that an external program sends in a run, so such a run ends after this many steps.
const MAX_PROGRAM_STEPS: u32 = 500_000;

/// Ends an external program's storm long before the general resource limits would, because its steps are slow.
#[derive(Debug)]
pub(crate) struct StormDetector {
    pub(crate) next_check_step: u32,
    /// The steps of the current window that have handled a message.
    pub(crate) message_step_count: u32,
    in_flight_before_storm: usize,
    stormy_window_count: u32,
    futile_windows: FutileWindows,
    has_found_storm: bool,
    has_reached_step_limit: bool,
}

impl StormDetector {
    pub(crate) fn new(plan: &Plan) -> Self {
        let next_check_step = if plan.system.name == EXTERNAL_SYSTEM { STEPS_PER_WINDOW } else { u32::MAX };
        Self {
            next_check_step,
            message_step_count: 0,
            in_flight_before_storm: 0,
            stormy_window_count: 0,
            futile_windows: FutileWindows::default(),
            has_found_storm: false,
            has_reached_step_limit: false,
        }
    }

    /// Ends the current window. Returns true if the run is in a storm, or has reached its step limit.
    #[cold]
    pub(crate) fn check(&mut self, environment: &Environment) -> bool {
        let in_flight = environment.messages.used_slot_count();
        let other_events = STEPS_PER_WINDOW.saturating_sub(std::mem::take(&mut self.message_step_count));
        let is_mostly_messages = other_events < STEPS_PER_WINDOW / MAX_MESSAGES_PER_OTHER_EVENT;
        // An endless exchange of messages is the program's failure, which its link reports a little later.
        self.has_reached_step_limit = environment.step_count >= MAX_PROGRAM_STEPS && !is_mostly_messages;
        // When a clog ends, many messages arrive too, but then fewer and fewer are in flight.
        let is_stormy = is_mostly_messages
            && in_flight > MAX_CALM_MESSAGES_PER_NODE * environment.processes.len()
            && in_flight >= self.in_flight_before_storm;
        if is_stormy {
            self.stormy_window_count += 1;
        } else {
            (self.stormy_window_count, self.in_flight_before_storm) = (0, in_flight);
        }
        self.next_check_step = environment.step_count.saturating_add(STEPS_PER_WINDOW);
        let is_large = in_flight > MAX_MESSAGES_IN_STORMY_WINDOW
            || environment.uncompacted_entry_count() > MAX_ENTRIES_IN_STORMY_WINDOW;
        self.has_found_storm = self.stormy_window_count >= WINDOWS_PER_STORM || is_stormy && is_large;
        self.futile_windows.end_window(environment, other_events);
        self.has_found_storm || self.futile_windows.is_storm() || self.has_reached_step_limit
    }

    pub(crate) fn diagnosis(&self, environment: &Environment) -> Option<ExpectationResult> {
        if self.has_reached_step_limit {
            return Some(EarlyEnd::SimulatorLimit.result(&format!(
                "a program may take {MAX_PROGRAM_STEPS} steps in a run; shorten `run_for` or \
                 reduce the load"
            )));
        }
        let in_flight = environment.messages.used_slot_count();
        let description = if self.has_found_storm {
            format!(
                "the last {} steps had over {MAX_MESSAGES_PER_OTHER_EVENT} messages per timer or request, and {in_flight} are in flight",
                self.stormy_window_count * STEPS_PER_WINDOW
            )
        } else if self.futile_windows.is_storm() {
            format!(
                "the last {} steps replicated and committed nothing, while the messages in flight grew to {in_flight}",
                self.futile_windows.count * STEPS_PER_WINDOW
            )
        } else {
            return None;
        };
        let details = describe_message_storm(environment, &description) + "; check the leader's flow control";
        Some(EarlyEnd::MessageStorm.result(&details))
    }
}

/// Counts the latest windows in which ever more AppendEntries were accepted without any effect.
#[derive(Debug, Default)]
struct FutileWindows {
    count: u32,
    in_flight: usize,
    /// The number of commits, and the total length of the logs that only replication extends.
    progress: (u64, u64),
}

impl FutileWindows {
    fn end_window(&mut self, environment: &Environment, other_events: u32) {
        let in_flight = environment.messages.used_slot_count();
        let followers = environment.observations.iter().filter(|node| node.role != Role::Leader);
        let progress =
            (environment.counters.commits, followers.fold(0, |sum, node| node.last_index.wrapping_add(sum)));
        // A leader that backs up or sends a snapshot, and a node with a stalled disk, make progress that no log shows.
        let is_plain_replication = |Envelope { info, .. }: &Envelope| {
            info.kind == Kind::AppendEntries
                || info.kind == Kind::AppendEntriesReply && info.granted == Some(true)
        };
        let is_futile = progress == self.progress
            && other_events < STEPS_PER_WINDOW / MAX_FUTILE_MESSAGES_PER_OTHER_EVENT
            && in_flight > self.in_flight.max(MAX_FUTILE_MESSAGES_PER_NODE * environment.processes.len())
            && environment.messages.used_values().all(is_plain_replication)
            && environment.processes.iter().all(|process| !process.disk.is_stalled);
        *self = Self { count: if is_futile { self.count + 1 } else { 0 }, in_flight, progress };
    }

    fn is_storm(&self) -> bool {
        self.count >= FUTILE_WINDOWS_PER_STORM
            && (self.count * STEPS_PER_WINDOW) as usize >= FUTILE_STEPS_PER_MESSAGE * self.in_flight
    }
}

/// The maximum number of (message kind, link) pairs that the description of a message storm lists.
const MAX_LISTED_LINKS: usize = 3;

/// Describes the exceeded resource limit, and the message kinds and links with the most messages in
/// flight.
pub(crate) fn describe_message_storm(environment: &Environment, limit_description: &str) -> String {
    let mut counts = BTreeMap::new();
    for Envelope { info, from, to, .. } in environment.messages.used_values() {
        *counts.entry((info.kind, *from, *to)).or_insert(0_usize) += 1;
    }
    let mut counts: Vec<_> = counts.into_iter().collect();
    counts.sort_by_key(|(_, count)| Reverse(*count));
    let busiest_links =
        counts.iter().take(MAX_LISTED_LINKS).map(|((kind, from, to), count)| match *kind == Kind::Other {
            true => format!("{count} from {from} to {to}"),
            false => format!("{count} {} from {from} to {to}", kind.name()),
        });
    format!("{limit_description}; busiest links: {}", busiest_links.collect::<Vec<_>>().join(", "))
}

/// Returns true if in-flight messages hold more than half of all log entries in memory.
pub(crate) fn are_most_entries_in_messages(environment: &Environment) -> bool {
    let entries_in_messages: u64 =
        environment.messages.used_values().map(|message| u64::from(message.info.entries)).sum();
    entries_in_messages > environment.uncompacted_entry_count() / 2
}
