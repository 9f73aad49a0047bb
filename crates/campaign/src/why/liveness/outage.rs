//! Says where the time of an outage went. The cluster's state at each moment decides what it was waiting for then.

use crate::recording::indexed_trace::is_send_of;
use crate::recording::{FrameIndex, Recording};
use crate::text::pluralize;
use crate::why::format::{NANOS_PER_MILLI, format_millis, format_node_list};
use crate::why::liveness::obstacles::{Obstacle, Obstacles};
use crate::why::network::describe_filter;
use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;
use std::ops::Range;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::{Direction, Interference};
use whitewater_scenario::text::{format_rate, nodes_in_mask};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{DiskState, Record, RecordKind};
use whitewater_sim::{FaultEffect, FaultPeriod};

/// What the cluster is waiting for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Wait {
    /// No node has two-way links to a quorum of running nodes whose disks work.
    Quorum(Obstacle),
    /// The links are back, but TCP has not yet sent again what they lost.
    Retransmission,
    /// The links work for some messages, but a quorum lacks others.
    Loss,
    /// A leader reaches a quorum, which therefore starts no election, but does not hear from one.
    DeafLeader(Obstacle),
    /// The leader, or a node that every quorum needs, does nothing until its fsync ends.
    Fsync,
    /// No leader has such a quorum, and no election has begun since one had.
    Timeout,
    /// The same, but the leader is only paused, and may return first.
    PausedLeader,
    PreVotes,
    FailedElections,
    WonElection,
    /// A leader has a quorum, and entries that it has not applied.
    Commit,
    /// The same, but its quorum needs a node that has had no entries or heartbeats since it restarted.
    RestartedNode,
    /// A leader has work, and its quorum needs a link on which a fault delays messages.
    SlowedLink,
    /// A leader has a quorum, but has refused the latest request, as it does during a transfer.
    Refusal,
    /// A leader has a quorum, and a request that needs no entry, such as a read.
    Answer,
    /// A leader has a quorum, and nothing to do.
    Client,
    /// The same, but the latest request went to a node that has no link to it.
    CutOffClient,
    /// The recording has ended.
    Unrecorded,
}

/// What the states of the nodes do not show.
#[derive(Default)]
struct Cluster {
    obstacles: Obstacles,
    /// The nodes that have refused a request, and have neither answered one nor changed their role since.
    refusing_nodes: u64,
    /// The nodes that have neither answered nor refused anything since their last request.
    asked_nodes: u64,
    /// The nodes that no leader has reached since they started.
    unreached_nodes: u64,
    last_asked: Option<NodeId>,
}

/// The blocking fsyncs, which begin and end within steps, and so between the frames.
struct Fsyncs {
    /// When a node begins or ceases to wait, latest first.
    changes: Vec<(Nanos, NodeId, bool)>,
    waiting_nodes: u64,
}

impl Fsyncs {
    fn new(records: &[Record]) -> Self {
        let change =
            |record: &Record| {
                matches!(record.what, RecordKind::Syncing | RecordKind::Synced | RecordKind::Crashed)
                    .then_some((record.time, record.node, record.what == RecordKind::Syncing))
            };
        Self { changes: records.iter().rev().filter_map(change).collect(), waiting_nodes: 0 }
    }

    /// Returns the time of the next change.
    fn advance_to(&mut self, now: Nanos) -> Nanos {
        while let Some((_, node, is_waiting)) = self.changes.pop_if(|(time, ..)| *time <= now) {
            self.waiting_nodes = self.waiting_nodes & !node.bit() | if is_waiting { node.bit() } else { 0 };
        }
        self.changes.last().map_or(Nanos::MAX, |(time, ..)| *time)
    }
}

impl Cluster {
    #[expect(clippy::wildcard_enum_match_arm, reason = "other records change nothing here")]
    fn apply(&mut self, recording: &Recording, pos: usize, record: &Record) {
        self.obstacles.apply(recording, pos, record);
        let node = record.node.bit();
        match record.what {
            RecordKind::Started if record.time > 0 => self.unreached_nodes |= node,
            RecordKind::Received(Kind::AppendEntries | Kind::InstallSnapshot | Kind::Other)
            | RecordKind::Applied
            | RecordKind::Became(Role::Leader) => self.unreached_nodes &= !node,
            RecordKind::Asked | RecordKind::AskedAgain => self.last_asked = Some(record.node),
            RecordKind::Sent(Kind::Named(_))
                if matches!(record.event(), TraceEvent::TransferEnded { .. }) =>
            {
                self.refusing_nodes &= !node
            }
            RecordKind::Requested => self.asked_nodes |= node,
            _ => {}
        }
        if matches!(record.what, RecordKind::Refused | RecordKind::Replied | RecordKind::Became(_)) {
            self.asked_nodes &= !node;
            self.refusing_nodes &= !node;
        }
        if record.what == RecordKind::Refused {
            self.refusing_nodes |= node;
        }
    }

    /// `None` if there is a quorum without a leader. The first kind of obstacle that explains a wait is its cause.
    fn wait_at(&self, recording: &Recording, frame: FrameIndex) -> Option<Wait> {
        let kind_of = |wait: Option<Wait>| wait.map(|wait| discriminant(&wait));
        let mut cause = Obstacle::Cut;
        let mut wait = self.wait_with(cause, 0, recording, frame);
        let others = [Obstacle::Dropped, Obstacle::Held, Obstacle::Retransmission, Obstacle::Loss];
        for obstacle in others.into_iter().filter(|obstacle| self.obstacles.may_have(*obstacle)) {
            let worse = self.wait_with(obstacle, 0, recording, frame);
            if kind_of(worse) != kind_of(wait) {
                cause = obstacle;
                wait = worse;
            }
        }
        match cause {
            Obstacle::Cut | Obstacle::Dropped | Obstacle::Held => wait,
            Obstacle::Retransmission => Some(Wait::Retransmission),
            Obstacle::Loss => Some(Wait::Loss),
        }
    }

    fn has_paused_leader(&self, recording: &Recording, frame: FrameIndex) -> bool {
        let state = |node| recording.state(node, frame);
        nodes_in_mask(self.obstacles.paused_nodes).any(|node| {
            state(node).role == Role::Leader
                && recording.node_ids().all(|other| state(other).term <= state(node).term)
        })
    }

    /// Returns true if the nodes that wait for an fsync hold up what the cluster would otherwise be doing.
    fn awaits_fsync(
        &self,
        wait: Option<Wait>,
        waiting_nodes: u64,
        recording: &Recording,
        frame: FrameIndex,
    ) -> bool {
        waiting_nodes != 0
            && matches!(wait, None | Some(Wait::Commit | Wait::Answer | Wait::Client))
            && self.wait_with(Obstacle::Held, waiting_nodes, recording, frame).map(|wait| discriminant(&wait))
                != wait.map(|wait| discriminant(&wait))
    }

    /// The wait if only the obstacles up to `last` counted, and `busy_nodes` were paused.
    fn wait_with(
        &self,
        last: Obstacle,
        busy_nodes: u64,
        recording: &Recording,
        frame: FrameIndex,
    ) -> Option<Wait> {
        let paused_nodes = self.obstacles.paused_nodes | busy_nodes;
        let stalled_disks = self.obstacles.stalled_disks;
        let is_down = |link| self.obstacles.on(link).is_some_and(|obstacle| obstacle <= last);
        let states = recording.node_ids().map(|node| (node, recording.state(node, frame)));
        let running =
            Vec::from_iter(states.filter(|(node, state)| state.up && paused_nodes & node.bit() == 0));
        let (mut has_quorum, mut has_deaf_leader) = (false, false);
        for &(node, state) in &running {
            let peers = |max_term, needs_replies: bool| {
                let is_linked = |peer| !(is_down((node, peer)) || needs_replies && is_down((peer, node)));
                let linked =
                    running.iter().filter(|(peer, state)| is_linked(*peer) && state.term <= max_term);
                linked.fold(0, |nodes, (peer, _)| nodes | peer.bit())
            };
            let leads = |nodes| {
                state.role == Role::Leader && recording.quorum_sizes.is_commit_quorum(state.members, nodes)
            };
            let followers = peers(state.term, true) & !stalled_disks;
            if leads(followers) {
                let is_cut_off = |peer| is_down((node, peer)) || is_down((peer, node));
                let is_slowed = !leads(followers & !self.obstacles.slowed_peers(node));
                let unless_slowed = |wait| if is_slowed { Wait::SlowedLink } else { wait };
                return Some(if state.last_applied < state.last_index {
                    if leads(followers & !self.unreached_nodes) {
                        unless_slowed(Wait::Commit)
                    } else {
                        Wait::RestartedNode
                    }
                } else if self.refusing_nodes & node.bit() != 0 {
                    Wait::Refusal
                } else if self.asked_nodes & node.bit() != 0 {
                    unless_slowed(Wait::Answer)
                } else if self.last_asked.is_some_and(is_cut_off) {
                    Wait::CutOffClient
                } else {
                    Wait::Client
                });
            }
            has_deaf_leader |= leads(peers(state.term, false));
            has_quorum |= recording
                .quorum_sizes
                .can_elect_and_commit(state.members, peers(u64::MAX, true) & !stalled_disks);
        }
        if has_quorum { has_deaf_leader.then_some(Wait::DeafLeader(last)) } else { Some(Wait::Quorum(last)) }
    }
}

/// The total time of each wait during `period`, and the number of terms in which no candidate won.
fn split_outage(recording: &Recording, period: &Range<Nanos>) -> (BTreeMap<Wait, Nanos>, u64) {
    let (records, frames) = (recording.trace().records(), recording.frames());
    let is_leader = |record: &&Record| record.what == RecordKind::Became(Role::Leader);
    let won_terms = BTreeSet::from_iter(records.iter().filter(is_leader).map(|record| record.term));
    let mut cluster = Cluster::default();
    let mut fsyncs = Fsyncs::new(records);
    let mut election = Wait::Timeout;
    let mut failed_terms = BTreeSet::new();
    let (mut times, mut next_pos) = (BTreeMap::<Wait, Nanos>::new(), 0);
    let first_frame = frames.partition_point(|frame| frame.time <= period.start).saturating_sub(1);
    for (frame, info) in
        frames.iter().enumerate().skip(first_frame).take_while(|(_, info)| info.time < period.end)
    {
        let mut new_failed_terms = BTreeSet::new();
        for (pos, record) in records.iter().enumerate().take(info.noted).skip(next_pos) {
            cluster.apply(recording, pos, record);
            if record.what == RecordKind::Became(Role::Candidate) && record.time >= period.start {
                let is_won = won_terms.contains(&record.term);
                new_failed_terms.extend((!is_won).then_some(record.term));
                election = if is_won { Wait::WonElection } else { Wait::FailedElections };
            } else if election == Wait::Timeout
                && record.time >= period.start
                && is_send_of(record, "PreVote")
            {
                election = Wait::PreVotes;
            }
        }
        next_pos = info.noted;
        // The state after the last moment is known only if the run has ended there.
        let last_known_time = recording.omitted.as_ref().map_or(Nanos::MAX, |omitted| omitted.times.end);
        let end = frames.get(frame + 1).map_or(last_known_time, |next| next.time).min(period.end);
        let mut time = info.time.max(period.start);
        // A fault can begin or end while no node takes a step.
        loop {
            cluster.obstacles.advance_to(recording, time);
            let wait = cluster.wait_at(recording, frame);
            match wait {
                None | Some(Wait::Loss) => failed_terms.append(&mut new_failed_terms),
                Some(_) => election = Wait::Timeout,
            }
            let until = cluster.obstacles.next_change_at().min(fsyncs.advance_to(time)).min(end);
            let awaits_fsync = cluster.awaits_fsync(wait, fsyncs.waiting_nodes, recording, frame);
            let wait = if awaits_fsync { Wait::Fsync } else { wait.unwrap_or(election) };
            let awaits_paused_leader = wait == Wait::Timeout && cluster.has_paused_leader(recording, frame);
            let wait = if awaits_paused_leader { Wait::PausedLeader } else { wait };
            *times.entry(wait).or_default() += until - time;
            time = until;
            if time == end {
                break;
            }
        }
    }
    let recorded_time: Nanos = times.values().sum();
    times.insert(Wait::Unrecorded, period.end - period.start - recorded_time);
    (times, failed_terms.len() as u64)
}

/// Lists what the cluster waited for during `period`, each with its total time.
pub(super) fn describe_outage(recording: &Recording, period: &Range<Nanos>) -> String {
    let (times, failed_count) = split_outage(recording, period);
    let cause = |obstacle| match obstacle {
        Obstacle::Dropped => " while the scenario drops messages",
        Obstacle::Held => " while the scenario holds messages",
        Obstacle::Cut | Obstacle::Retransmission | Obstacle::Loss => "",
    };
    let describe = |(wait, time): (Wait, Nanos)| {
        let time = format_millis(time);
        match wait {
            Wait::Quorum(obstacle) => format!("{time} without a quorum{}", cause(obstacle)),
            Wait::Loss => format!("{time} while messages that a quorum needs are lost or late"),
            Wait::Retransmission => format!("{time} waiting for TCP to retransmit after a cut"),
            Wait::DeafLeader(obstacle) => {
                format!("{time} with a leader that gets no replies from a quorum{}", cause(obstacle))
            }
            Wait::Fsync => format!("{time} waiting for fsyncs"),
            Wait::Timeout => format!("{time} waiting for an election timeout"),
            Wait::PausedLeader => format!("{time} waiting for a paused leader or an election timeout"),
            Wait::PreVotes => format!("{time} in pre-votes"),
            Wait::FailedElections => format!("{time} in {}", pluralize(failed_count, "failed election")),
            Wait::WonElection => format!("{time} electing a leader"),
            Wait::Commit => format!("{time} with a leader that has entries to commit or apply"),
            Wait::RestartedNode => format!("{time} with a leader that has yet to reach a restarted node"),
            Wait::SlowedLink => {
                format!("{time} with a leader whose quorum needs a link that the scenario slows")
            }
            Wait::CutOffClient => {
                format!("{time} with an idle leader, while the client tries a node that is cut off from it")
            }
            Wait::Refusal => format!("{time} with a leader that refuses requests"),
            Wait::Answer => format!("{time} with a leader that has a request to answer"),
            Wait::Client => format!(
                "{time} with an idle leader, while a request or a reply travels or the client waits to retry"
            ),
            Wait::Unrecorded => format!("{time} not recorded"),
        }
    };
    // A part of less than a hundredth is not where the time went.
    let (parts, small_parts): (Vec<_>, Vec<_>) =
        times.into_iter().partition(|(_, time)| *time > (period.end - period.start) / 100);
    let rest: Nanos = small_parts.iter().map(|(_, time)| time).sum();
    let rest = (rest >= NANOS_PER_MILLI).then(|| format!("{} for other reasons", format_millis(rest)));
    Vec::from_iter(parts.into_iter().map(describe).chain(rest)).join(", ")
}

/// Describes a fault that keeps nodes from working.
#[expect(clippy::wildcard_enum_match_arm, reason = "the other faults leave their nodes working")]
pub(super) fn describe_node_fault(fault: &FaultPeriod) -> Option<String> {
    let effect = match fault.effect {
        FaultEffect::Crash | FaultEffect::Kill | FaultEffect::Stop => "takes down",
        FaultEffect::Pause => "pauses",
        FaultEffect::Disk(DiskState::Stalled) => "stalls the disk of",
        FaultEffect::Disk(DiskState::Failing | DiskState::Full) => "fails the writes of",
        _ => return None,
    };
    Some(format!(
        "the scenario {effect} {} for {}",
        format_node_list(fault.nodes),
        format_millis(fault.end - fault.start)
    ))
}

/// Describes a fault that interferes with messages or slows nodes down, which the other lines do not show.
#[expect(clippy::wildcard_enum_match_arm, reason = "other faults have no direction here")]
pub(super) fn describe_interference(fault: &FaultPeriod, node_count: u8) -> Option<String> {
    let (nodes, length) = (format_node_list(fault.nodes), format_millis(fault.end - fault.start));
    if fault.effect == FaultEffect::SlowDisk {
        return Some(format!("the scenario slows the fsyncs of {nodes} for {length}"));
    }
    if let FaultEffect::Throttle(_) = fault.effect {
        return Some(format!("the scenario throttles {nodes} for {length}"));
    }
    if let FaultEffect::Drift(rate) = fault.effect {
        return Some(format!("the scenario runs the clock of {nodes} at {} for {length}", format_rate(rate)));
    }
    if let FaultEffect::InterceptClients(message, interference) = fault.effect {
        let verb = hindering_verb(interference)?;
        return Some(if fault.start == fault.end {
            format!("the scenario {verb} one {} at {nodes}", message.name())
        } else {
            format!("the scenario {verb} every {} at {nodes} for {length}", message.name())
        });
    }
    let (verb, messages) = if let FaultEffect::Intercept(messages, interference) = &fault.effect {
        (hindering_verb(*interference)?, Some(messages))
    } else if let FaultEffect::Straggle(messages, _) = &fault.effect {
        ("delays", Some(messages))
    } else if let FaultEffect::Clog(_) = fault.effect {
        ("holds", None)
    } else if let FaultEffect::CutLinks(_) = fault.effect {
        ("blocks", None)
    } else if let FaultEffect::SlowLinks(_) = fault.effect {
        ("delays or loses", None)
    } else {
        return None;
    };
    let side = |preposition, nodes: u64| {
        let is_all = nodes.count_ones() >= node_count.into();
        if is_all { String::new() } else { format!(" {preposition} {}", format_node_list(nodes)) }
    };
    let nodes = messages.map_or_else(
        || match fault.effect {
            FaultEffect::Clog(Direction::In) => format!(" to {nodes}"),
            FaultEffect::Clog(Direction::Out) => format!(" from {nodes}"),
            FaultEffect::CutLinks(links) | FaultEffect::SlowLinks(links) => match links.direction {
                Direction::In => side("from", links.peers) + &side("to", links.nodes),
                Direction::Out => side("from", links.nodes) + &side("to", links.peers),
                Direction::Both => side("of", links.nodes) + &side("to and from", links.peers),
            },
            _ => format!(" of {nodes}"),
        },
        |messages| side("from", messages.from) + &side("to", messages.to),
    );
    let selected = |noun: &str| messages.map_or(noun.to_owned(), |messages| describe_filter(messages, noun));
    if messages.is_some_and(|messages| messages.is_single) {
        return Some(format!("the scenario {verb} one {}{nodes}", selected("message")));
    }
    Some(format!("the scenario {verb} {}{nodes} for {length}", selected("messages")))
}

fn hindering_verb(interference: Interference) -> Option<&'static str> {
    match interference {
        Interference::Drop => Some("drops"),
        Interference::Hold => Some("holds"),
        Interference::Delay(_) => Some("delays"),
        Interference::Duplicate(_) => None,
    }
}
