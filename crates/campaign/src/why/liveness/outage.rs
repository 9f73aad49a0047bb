//! Says where the time of an outage went. The cluster's state at each moment decides what it was waiting for then.

use crate::recording::{Moment, Recording};
use crate::text::pluralize;
use crate::why::format::{NANOS_PER_MILLI, format_millis, format_node_list};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::Interference;
use whitewater_scenario::text::format_rate;
use whitewater_sim::decoded::LinkState;
use whitewater_sim::internal::{FaultEffect, FaultPeriod};
use whitewater_sim::trace::{DiskState, Record, RecordKind};

/// What the cluster is waiting for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Wait {
    /// No node has two-way links to a quorum of running nodes whose disks work.
    Quorum,
    /// The links are back, but TCP has not yet sent again what they lost.
    Retransmission,
    /// A leader reaches a quorum, which therefore starts no election, but does not hear from one.
    DeafLeader,
    /// No leader has such a quorum, and no election has begun since one had.
    Timeout,
    FailedElections,
    WonElection,
    /// A leader has a quorum, and entries that it has not applied.
    Commit,
    /// The same, but its quorum needs a node that has had no entries or heartbeats since it restarted.
    RestartedNode,
    /// A leader has a quorum, but has refused the latest request, as it does during a transfer.
    Refusal,
    /// A leader has a quorum, and nothing to do.
    Client,
    /// The same, but the latest request went to a node that has no link to it.
    CutOffClient,
    /// The recording has ended.
    Unrecorded,
}

/// The faults that the states of the nodes do not show.
#[derive(Default)]
struct Faults {
    links: LinkState,
    cut_links: BTreeSet<(NodeId, NodeId)>,
    /// The links on which nothing has arrived since TCP first held a message back for a cut.
    stalled_links: Vec<(NodeId, NodeId)>,
    paused_nodes: u64,
    stalled_disks: u64,
    /// The nodes that have refused a request, and have neither answered one nor changed their role since.
    refusing_nodes: u64,
    /// The nodes that no leader has reached since they crashed.
    unreached_nodes: u64,
    last_asked: Option<NodeId>,
    /// When a cut of chosen links next begins or ends. The trace has no record of that.
    next_change_at: Nanos,
}

impl Faults {
    fn update_cuts(&mut self, recording: &Recording, time: Nanos) {
        self.cut_links = self.links.cut_links();
        self.cut_links.extend(recording.periods.chosen_cuts_at(time));
        self.next_change_at = recording.periods.next_change_of_cuts(time);
    }

    fn apply(&mut self, recording: &Recording, pos: usize, record: &Record) {
        if record.time >= self.next_change_at {
            self.update_cuts(recording, record.time);
        }
        if record.what == RecordKind::Crashed {
            self.unreached_nodes |= record.node.bit();
        } else if matches!(
            record.what,
            RecordKind::Received(Kind::AppendEntries | Kind::InstallSnapshot | Kind::Other)
                | RecordKind::Applied
                | RecordKind::Became(Role::Leader)
        ) {
            self.unreached_nodes &= !record.node.bit();
        } else if matches!(record.what, RecordKind::Asked | RecordKind::AskedAgain) {
            self.last_asked = Some(record.node);
        }
        if matches!(record.what, RecordKind::Held(_)) && self.cut_links.contains(&(record.node, record.peer))
        {
            if !self.stalled_links.contains(&(record.node, record.peer)) {
                self.stalled_links.push((record.node, record.peer));
            }
        } else if matches!(record.what, RecordKind::Received(_) | RecordKind::Severed(_)) {
            self.stalled_links.retain(|link| *link != (record.peer, record.node));
        } else if record.what == RecordKind::Paused {
            self.paused_nodes |= record.node.bit();
        } else if matches!(record.what, RecordKind::Resumed | RecordKind::Crashed) {
            self.paused_nodes &= !record.node.bit();
        } else if record.what == RecordKind::Refused {
            self.refusing_nodes |= record.node.bit();
        } else if matches!(record.what, RecordKind::Replied | RecordKind::Became(_)) {
            self.refusing_nodes &= !record.node.bit();
        } else if record.what == RecordKind::Disk(DiskState::Stalled) {
            self.stalled_disks |= record.node.bit();
        } else if record.what == RecordKind::Disk(DiskState::Works) {
            self.stalled_disks &= !record.node.bit();
        } else if matches!(
            record.what,
            RecordKind::Partitioned(_) | RecordKind::Healed | RecordKind::Settling
        ) {
            self.links.apply(pos, record);
            self.update_cuts(recording, record.time);
        }
    }

    /// `None` if there is a quorum without a leader.
    fn wait_at(&self, recording: &Recording, moment: Moment) -> Option<Wait> {
        let wait = self.wait_without(&|link| self.cut_links.contains(&link), recording, moment);
        let is_down = |link| self.cut_links.contains(&link) || self.stalled_links.contains(&link);
        let is_stalled =
            !self.stalled_links.is_empty() && wait != self.wait_without(&is_down, recording, moment);
        if is_stalled { Some(Wait::Retransmission) } else { wait }
    }

    fn wait_without(
        &self,
        is_down: &dyn Fn((NodeId, NodeId)) -> bool,
        recording: &Recording,
        moment: Moment,
    ) -> Option<Wait> {
        let states = recording.node_ids().map(|node| (node, recording.state(node, moment)));
        let running =
            Vec::from_iter(states.filter(|(node, state)| state.up && self.paused_nodes & node.bit() == 0));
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
            let followers = peers(state.term, true) & !self.stalled_disks;
            if leads(followers) {
                let is_cut_off = |peer| is_down((node, peer)) || is_down((peer, node));
                return Some(if state.last_applied < state.last_index {
                    if leads(followers & !self.unreached_nodes) { Wait::Commit } else { Wait::RestartedNode }
                } else if self.refusing_nodes & node.bit() != 0 {
                    Wait::Refusal
                } else if self.last_asked.is_some_and(is_cut_off) {
                    Wait::CutOffClient
                } else {
                    Wait::Client
                });
            }
            has_deaf_leader |= leads(peers(state.term, false));
            has_quorum |= recording
                .quorum_sizes
                .can_elect_and_commit(state.members, peers(u64::MAX, true) & !self.stalled_disks);
        }
        if has_quorum { has_deaf_leader.then_some(Wait::DeafLeader) } else { Some(Wait::Quorum) }
    }
}

/// Lists what the cluster waited for during `period`, each with its total time.
pub(super) fn describe_outage(recording: &Recording, period: &Range<Nanos>) -> String {
    let (records, moments) = (recording.trace().records(), recording.moments());
    let is_leader = |record: &&Record| record.what == RecordKind::Became(Role::Leader);
    let winners =
        BTreeSet::from_iter(records.iter().filter(is_leader).map(|record| (record.node, record.term)));
    let (mut faults, mut election, mut failed_count) = (Faults::default(), Wait::Timeout, 0);
    let (mut times, mut next_pos) = (BTreeMap::<Wait, Nanos>::new(), 0);
    let first_moment = moments.partition_point(|moment| moment.time <= period.start).saturating_sub(1);
    for (moment, info) in
        moments.iter().enumerate().skip(first_moment).take_while(|(_, info)| info.time < period.end)
    {
        let mut failed_candidacies = 0;
        for (pos, record) in records.iter().enumerate().take(info.noted).skip(next_pos) {
            faults.apply(recording, pos, record);
            if record.what == RecordKind::Became(Role::Candidate) && record.time >= period.start {
                let is_won = winners.contains(&(record.node, record.term));
                failed_candidacies += u64::from(!is_won);
                election = if is_won { Wait::WonElection } else { Wait::FailedElections };
            }
        }
        next_pos = info.noted;
        let wait = faults.wait_at(recording, moment);
        match wait {
            Some(_) => election = Wait::Timeout,
            None => failed_count += failed_candidacies,
        }
        // The state after the last moment is known only if the run has ended there.
        let last_known_time = recording.omitted.as_ref().map_or(Nanos::MAX, |omitted| omitted.times.end);
        let end = moments.get(moment + 1).map_or(last_known_time, |next| next.time).min(period.end);
        *times.entry(wait.unwrap_or(election)).or_default() += end - info.time.max(period.start);
    }
    let recorded_time: Nanos = times.values().sum();
    times.insert(Wait::Unrecorded, period.end - period.start - recorded_time);
    let describe = |(wait, time): (Wait, Nanos)| {
        let time = format_millis(time);
        match wait {
            Wait::Quorum => format!("{time} without a quorum"),
            Wait::Retransmission => format!("{time} waiting for TCP to retransmit after a cut"),
            Wait::DeafLeader => format!("{time} with a leader that gets no replies from a quorum"),
            Wait::Timeout => format!("{time} waiting for an election timeout"),
            Wait::FailedElections => format!("{time} in {}", pluralize(failed_count, "failed election")),
            Wait::WonElection => format!("{time} electing a leader"),
            Wait::Commit => format!("{time} with a leader that has entries to commit or apply"),
            Wait::RestartedNode => format!("{time} with a leader that has yet to reach a restarted node"),
            Wait::CutOffClient => {
                format!("{time} with an idle leader, while the client tries a node that is cut off from it")
            }
            Wait::Refusal => format!("{time} with a leader that refuses requests"),
            Wait::Client => format!("{time} with an idle leader, in the client's own timeouts and retries"),
            Wait::Unrecorded => format!("{time} not recorded"),
        }
    };
    // A part of less than a hundredth is not where the time went.
    let (parts, small_parts): (Vec<_>, Vec<_>) =
        times.into_iter().partition(|(_, time)| *time > (period.end - period.start) / 100);
    let rest: Nanos = small_parts.iter().map(|(_, time)| time).sum();
    let rest = (rest >= NANOS_PER_MILLI).then(|| format!("{} in shorter waits", format_millis(rest)));
    Vec::from_iter(parts.into_iter().map(describe).chain(rest)).join(", ")
}

/// Describes a fault that interferes with messages or slows nodes down, which the other lines do not show.
pub(super) fn describe_interference(fault: &FaultPeriod) -> Option<String> {
    let (nodes, length) = (format_node_list(fault.nodes), format_millis(fault.end - fault.start));
    if fault.effect == FaultEffect::SlowDisk {
        return Some(format!("the scenario slows the fsyncs of {nodes} for {length}"));
    }
    if let FaultEffect::Drift(rate) = fault.effect {
        return Some(format!("the scenario runs the clock of {nodes} at {} for {length}", format_rate(rate)));
    }
    let (verb, messages) = if let FaultEffect::Intercept(messages, interference) = &fault.effect {
        match interference {
            Interference::Drop => ("drops", Some(messages)),
            Interference::Hold => ("holds", Some(messages)),
            Interference::Delay(_) => ("delays", Some(messages)),
            Interference::Duplicate(_) => return None,
        }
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
    let kind =
        messages.and_then(|messages| messages.kind).map_or(String::new(), |kind| format!("{} ", kind.name()));
    Some(format!("the scenario {verb} {kind}messages of {nodes} for {length}"))
}
