//! Tracks which requests the nodes have not responded to, so that the recovery phase knows what to probe.

use crate::clients::{Request, Response};
use whitewater_check::observe::{Observation, Role};
use whitewater_check::types::{Command, NodeId, Term};

/// A read request that a node has not answered yet, with the node's term and role at the time the
/// request arrived.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PendingRead {
    command: Command,
    pub term: Term,
    pub received_as_leader: bool,
}

/// A request of the probe that sends concurrent requests.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BurstRequest {
    pub request: Request,
    pub has_response: bool,
}

/// How many more requests than responses a node has had since it last became leader or stopped being leader.
#[derive(Clone, Copy, Debug, Default)]
struct OpenRequests {
    count: u32,
    peak_count: u32,
    /// At how many consecutive samples it had an unanswered read, without responding to any read in between.
    unanswered_read_samples: u32,
    leader_term: Option<Term>,
}

fn leader_term(observation: &Observation) -> Option<Term> {
    (observation.role == Role::Leader).then_some(observation.term)
}

#[derive(Debug, Default)]
pub(crate) struct RequestTracker {
    pub burst: Vec<BurstRequest>,
    /// Bitmask of the nodes that have installed a snapshot since the burst was sent.
    pub installed_since_burst: u64,
    open_requests: Vec<OpenRequests>,
    pending_reads: Vec<Option<PendingRead>>,
    /// Bitmask of the nodes that have rejected or forwarded a request while not being leader. Other
    /// followers are not expected to respond, because an implementation may ignore requests on
    /// followers and rely on client timeouts.
    responding_followers_mask: u64,
}

impl RequestTracker {
    pub(super) fn reset(&mut self, node_count: u8) {
        self.burst.clear();
        self.open_requests.clear();
        self.open_requests.resize(usize::from(node_count), OpenRequests::default());
        self.pending_reads.clear();
        self.pending_reads.resize(usize::from(node_count), None);
        (self.installed_since_burst, self.responding_followers_mask) = (0, 0);
    }

    pub(crate) fn record_request(
        &mut self,
        node: NodeId,
        command: Command,
        is_read: bool,
        observation: &Observation,
    ) {
        let (open, leader_term) = (&mut self.open_requests[node.slot()], leader_term(observation));
        // A deposed leader routinely drops its pending requests.
        if open.leader_term != leader_term {
            *open = OpenRequests { leader_term, ..OpenRequests::default() };
        }
        open.count += 1;
        open.peak_count = open.peak_count.max(open.count);
        if is_read {
            self.pending_reads[node.slot()] = Some(PendingRead {
                command,
                term: observation.term,
                received_as_leader: leader_term.is_some(),
            });
        }
    }

    /// How many requests the node has left without a response in its current role.
    pub(crate) fn open_request_count(&self, node: NodeId, observation: &Observation) -> u32 {
        let open = self.open_requests[node.slot()];
        if open.leader_term == leader_term(observation) { open.count } else { 0 }
    }

    /// The most requests that were open at once in the role in which the node got its last request.
    pub(crate) fn peak_request_count(&self, node: NodeId) -> u32 {
        self.open_requests[node.slot()].peak_count
    }

    /// Returns for how many consecutive samples the node has had a read that it could answer, and answered none.
    pub(crate) fn sample_unanswered_reads(&mut self, node: NodeId, could_answer: bool) -> u32 {
        let samples = &mut self.open_requests[node.slot()].unanswered_read_samples;
        *samples = if could_answer { *samples + 1 } else { 0 };
        *samples
    }

    pub(crate) fn responds_as_follower(&self, node: NodeId) -> bool {
        self.responding_followers_mask & node.bit() != 0
    }

    /// Records that `node` rejected or forwarded a request while it was not leader. From now on, the
    /// node is expected to respond to every read.
    pub(crate) fn expect_read_responses(&mut self, node: NodeId) {
        self.responding_followers_mask |= node.bit();
    }

    /// Clears the node's pending read if `response` answers it. A rejection counts as an answer, unless
    /// the node received the read as leader.
    pub(super) fn record_response(
        &mut self,
        node: NodeId,
        command: Command,
        is_read: bool,
        response: Response,
    ) {
        let open = &mut self.open_requests[node.slot()];
        open.count = open.count.saturating_sub(1);
        open.unanswered_read_samples *= u32::from(!is_read);
        self.burst.iter_mut().for_each(|sent| sent.has_response |= sent.request.command == command);
        self.pending_reads[node.slot()].take_if(|read| {
            read.command == command
                && (!read.received_as_leader || matches!(response, Response::Succeeded { .. }))
        });
    }

    /// Returns the last read that `node` received, if it has not responded.
    pub(crate) fn unanswered_read(&self, node: NodeId) -> Option<PendingRead> {
        self.pending_reads[node.slot()]
    }
}
