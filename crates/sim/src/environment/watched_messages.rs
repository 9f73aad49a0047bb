//! The slow path of a message in a run that has triggers on messages, or filters for clients.

use crate::clients::Request;
use crate::environment::{Environment, ResponseInFlight};
use crate::queue::event::ScheduledEvent;
use crate::record::periods::{FaultEffect, FaultKey};
use crate::record::trace::RecordKind;
use crate::sightings::{SeenMessage, Sighting};
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::{ClientMessage, Endpoint, MessageStage, Nth};

/// A trigger fires this long after its message, so that an entry with a fixed time can take its place in a shrunk run.
pub(crate) const TRIGGER_DELAY: Nanos = 1;

/// Shows a message to the triggers of the timeline.
#[cold]
pub(crate) fn sight(environment: &mut Environment, stage: MessageStage, message: SeenMessage) {
    let sightings = &mut environment.interceptor.sightings;
    if !sightings
        .wanted
        .iter()
        .any(|(wanted, selector)| *wanted == stage && message.has_kind_and_term(selector))
    {
        return;
    }
    let roles = [Endpoint::Sender, Endpoint::Receiver].map(|end| {
        let slot = message.node_at(end)?.slot();
        environment.processes[slot].is_up.then(|| environment.observations[slot].role)
    });
    let time = environment.now;
    let is_first_of_instant = sightings.unread.back().is_none_or(|last| last.time < time);
    sightings.unread.push_back(Sighting { time, stage, message, roles });
    if is_first_of_instant {
        environment.schedule(TRIGGER_DELAY, ScheduledEvent::ReadSightings);
    }
}

/// Applies the filters to a request that would take `latency`, or be lost. Returns false if they leave it to the caller.
#[cold]
pub(crate) fn intercept_request(
    environment: &mut Environment,
    request: Request,
    latency: Option<Nanos>,
) -> bool {
    let fate = intercept(environment, ClientMessage::Request, request.to, latency, |environment| {
        environment.store_request(request)
    });
    if fate == Fate::Dropped {
        environment.trace_client_event(RecordKind::RequestLost, request.to, request.command);
    }
    fate != Fate::Unchanged
}

/// Like [`intercept_request`], for the reply that `node` has sent.
#[cold]
pub(super) fn intercept_reply(
    environment: &mut Environment,
    node: NodeId,
    reply: ResponseInFlight,
    latency: Option<Nanos>,
) -> bool {
    let fate = intercept(environment, ClientMessage::Reply, node, latency, |environment| {
        environment.store_response(reply)
    });
    if fate == Fate::Dropped {
        environment.trace_lost_response(node, reply.command);
    }
    fate != Fate::Unchanged
}

#[derive(PartialEq, Eq)]
enum Fate {
    Unchanged,
    Dropped,
    Postponed,
}

/// `store` keeps a copy of the message, and returns the event of its arrival.
fn intercept(
    environment: &mut Environment,
    message: ClientMessage,
    node: NodeId,
    latency: Option<Nanos>,
    store: impl Fn(&mut Environment) -> ScheduledEvent,
) -> Fate {
    sight(environment, MessageStage::Sent, SeenMessage::Client(message, node));
    let filters = &mut environment.interceptor.client_filters;
    let treatment = filters.intercept(message, node);
    if let Some(fault_log) = &mut environment.trace.fault_log {
        for filter in filters.selecting(message, node) {
            let effect = FaultEffect::InterceptClients(message, filter.interference);
            if let Nth::Only(_) = filter.nth {
                fault_log.add_instant(environment.now, node.bit(), effect);
            } else {
                fault_log.begin(environment.now, FaultKey::Id(filter.id), filter.nodes, effect);
            }
        }
    }
    let Some(latency) = latency.filter(|_| !treatment.dropped) else { return Fate::Dropped };
    if treatment.held {
        let arrival = store(environment);
        environment.interceptor.client_filters.hold(
            message,
            node,
            treatment.delay.unwrap_or(latency),
            arrival,
        );
        return Fate::Postponed;
    }
    // An ordered connection never duplicates a message.
    let copy_delay = treatment.duplicate_delay.filter(|_| !environment.connections.are_enabled());
    for delay in treatment.delay.into_iter().chain(copy_delay) {
        let arrival = store(environment);
        environment.schedule(delay, arrival);
    }
    if treatment.delay.is_some() { Fate::Postponed } else { Fate::Unchanged }
}
