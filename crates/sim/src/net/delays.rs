//! The delays that messages have during the recovery check, including their wait behind earlier ones on an ordered link.

use whitewater_check::observe::Kind;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::measure::Histogram;

/// The messages whose delays are kept apart, because a fault may slow only one kind.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Leg {
    VoteRequest,
    VoteReply,
    Append,
    AppendReply,
    /// Any other kind that may be a request.
    OtherRequest,
    OtherReply,
    /// The second copy of a vote request.
    RepeatedVoteRequest,
}

impl Leg {
    const COUNT: usize = Self::RepeatedVoteRequest as usize + 1;

    fn of(kind: Kind) -> Self {
        match kind {
            Kind::RequestVote => Self::VoteRequest,
            Kind::RequestVoteReply => Self::VoteReply,
            Kind::AppendEntries => Self::Append,
            Kind::AppendEntriesReply => Self::AppendReply,
            Kind::Named(_) if kind.standard_name().ends_with("Reply") => Self::OtherReply,
            Kind::InstallSnapshot | Kind::Other | Kind::Named(_) => Self::OtherRequest,
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct LinkDelays {
    /// When measuring begins. `None` in most runs, whose timing cannot be bad.
    since: Option<Nanos>,
    node_count: usize,
    /// One row for each directed link.
    histograms: Vec<[Histogram; Leg::COUNT]>,
}

impl LinkDelays {
    pub(crate) fn stop(&mut self) {
        self.since = None;
    }

    /// Forgets all delays, and measures those of the messages that are sent from `since` on.
    pub(crate) fn measure_from(&mut self, since: Nanos, node_count: u8) {
        self.since = Some(since);
        self.node_count = node_count.into();
        self.histograms.resize_with(self.node_count * self.node_count, Default::default);
        self.histograms.iter_mut().flatten().for_each(Histogram::clear);
    }

    #[inline(always)]
    pub(crate) fn is_measuring(&self, now: Nanos) -> bool {
        self.since.is_some_and(|since| now >= since)
    }

    #[cold]
    pub(crate) fn record(
        &mut self,
        (from, to): (NodeId, NodeId),
        kind: Kind,
        delay: Nanos,
        copy: Option<Nanos>,
    ) {
        let link = &mut self.histograms[from.slot() * self.node_count + to.slot()];
        link[Leg::of(kind) as usize].add(delay);
        if let Some(delay) = copy.filter(|_| kind == Kind::RequestVote) {
            link[Leg::RepeatedVoteRequest as usize].add(delay);
        }
    }

    /// The highest of the median delays of these legs on a link. `None` if it has carried none of them.
    pub(crate) fn median(&self, from: NodeId, to: NodeId, legs: &[Leg]) -> Option<Nanos> {
        assert!(self.since.is_some(), "the delays would be those of an earlier run");
        let link = &self.histograms[from.slot() * self.node_count + to.slot()];
        legs.iter().filter_map(|leg| link[*leg as usize].quantile(50)).max()
    }
}
