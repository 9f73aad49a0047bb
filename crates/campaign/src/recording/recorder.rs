//! The spectator that records a film.
//!
//! It compares each node with the state before and stores the difference. From a log it reads only the part that the
//! replica reports as changed. It reads a disk only if the length or the last entry of its log, its snapshot or its
//! number of open writes has changed, if the node has just changed its log, or if the node has gone down. The last two
//! may leave all other signs as they were. Where a snapshot has replaced entries, the film keeps the entries.

use crate::recording::reel::{Change, Frame, Log, Plight, Reel, Timers};
use crate::recording::tape::Tape;
use crate::recording::{Film, Instant, Moment};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::rc::Rc;
use whitewater_check::finding::Findings;
use whitewater_check::membership::QuorumSizes;
use whitewater_check::observe::{Observation, Role};
use whitewater_check::types::{At, Entry, Index, Nanos, NodeId};
use whitewater_scenario::plan::Quantifier;
use whitewater_scenario::predicate::Condition;
use whitewater_sim::contents::Content;
use whitewater_sim::scene::{Leases, Scene, Spectator, Stored};
use whitewater_sim::trace::{NodeLog, Record};

/// Watches a run, up to the step `last`.
#[derive(Debug)]
pub(super) struct Camera {
    pub(super) recorder: Rc<RefCell<Recorder>>,
    pub(super) last: u32,
    pub(super) detail: Detail,
}

/// What is recorded besides the trace and the states of the nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Detail {
    /// The lines that the nodes log.
    pub(super) log: bool,
    /// The contents of the trace's records.
    pub(super) contents: bool,
    /// The expectations whose conditions are evaluated at every moment.
    pub(super) conditions: Vec<(Quantifier, Condition)>,
}

/// The condition of an expectation, and the moments at which its value changed. It is false before the first.
#[derive(Clone, Debug)]
pub(crate) struct ConditionHistory {
    pub(crate) quantifier: Quantifier,
    pub(crate) condition: Condition,
    pub(crate) changes: Vec<(Moment, bool)>,
}

impl Spectator for Camera {
    fn sees(&mut self, scene: &dyn Scene) -> ControlFlow<()> {
        self.recorder.borrow_mut().take(scene);
        if scene.step() < self.last { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    }

    fn wants_contents(&self) -> bool {
        self.detail.contents
    }

    fn wants_log(&self) -> bool {
        self.detail.log
    }

    fn ends(&mut self, scene: &dyn Scene) {
        let mut recorder = self.recorder.borrow_mut();
        recorder.findings = scene.findings().cloned().unwrap_or_default();
        recorder.mistakes = scene.mistakes().to_vec();
        recorder.quorum_sizes = scene.quorum_sizes();
        recorder.leases = scene.leases();
        recorder.contents = scene.contents().to_vec();
        recorder.log = scene.log().cloned().unwrap_or_default();
        recorder.plights = nodes(scene).map(|node| plight(scene, node)).collect();
    }
}

fn nodes(scene: &dyn Scene) -> impl Iterator<Item = NodeId> + use<> {
    (0..scene.nodes()).map(NodeId)
}

fn plight(scene: &dyn Scene, node: NodeId) -> Plight {
    let unheard = nodes(scene).filter(|other| *other != node && !scene.reaches(*other, node));
    Plight {
        unheard: unheard.fold(0, |set, other| set | other.bit()),
        paused: scene.server(node).paused,
        disk: scene.stored(node).state,
    }
}

/// The film so far.
#[derive(Debug, Default)]
pub(super) struct Recorder {
    moments: Vec<Instant>,
    nodes: Vec<Seen>,
    snapshots: BTreeMap<(NodeId, Index), Vec<u8>>,
    plights: Vec<Plight>,
    findings: Findings,
    mistakes: Vec<At>,
    leases: Leases,
    quorum_sizes: QuorumSizes,
    contents: Vec<Content>,
    log: NodeLog,
    conditions: Vec<ConditionHistory>,
}

/// One node: its reel, and its state when it was last seen.
#[derive(Debug, Default)]
struct Seen {
    reel: Reel,
    timers: Vec<(Moment, Timers)>,
    queue_lengths: Vec<(Moment, usize)>,
    leader_clock: Vec<(u32, Nanos)>,
    matches: BTreeMap<NodeId, (Moment, Index)>,
    frame: Frame,
    step: u32,
    /// Whether that step had ended.
    over: bool,
    memory: Vec<Entry>,
    disk: Vec<Entry>,
    covered_on_disk: Index,
    unsynced: usize,
}

impl Recorder {
    pub(super) fn new(nodes: u8, detail: &Detail) -> Self {
        let nodes = (0..nodes).map(|_| Seen::default()).collect();
        let history =
            |(quantifier, condition)| ConditionHistory { quantifier, condition, changes: Vec::new() };
        Self {
            nodes,
            conditions: detail.conditions.iter().cloned().map(history).collect(),
            ..Self::default()
        }
    }

    /// Records a scene.
    pub(super) fn take(&mut self, scene: &dyn Scene) {
        let moment = self.moments.len();
        let mut ended = None;
        for (node, seen) in (0..).map(NodeId).zip(&mut self.nodes) {
            let covered = seen.covered_on_disk;
            if let Some(step) = seen.take(scene, node, moment) {
                ended = Some((step, node));
            }
            if seen.covered_on_disk != covered {
                self.snapshots.insert((node, seen.covered_on_disk), scene.snapshot_metadata(node).to_vec());
            }
        }
        for history in &mut self.conditions {
            let holds = scene.satisfies(&history.condition);
            if holds != history.changes.last().is_some_and(|(_, held)| *held) {
                history.changes.push((moment, holds));
            }
        }
        self.moments.push(Instant { time: scene.time(), ended, noted: scene.noted() });
    }

    /// Returns the film, with the trace of its run.
    pub(super) fn developed(self, records: Vec<Record>) -> Film {
        let (moments, mut nodes) = (self.moments, self.nodes);
        let queue_lengths = nodes.iter_mut().map(|seen| std::mem::take(&mut seen.queue_lengths)).collect();
        let leader_clocks = nodes.iter_mut().map(|seen| std::mem::take(&mut seen.leader_clock)).collect();
        let matches = nodes.iter().map(|seen| seen.matches.clone()).collect();
        let (reels, timers) = nodes.into_iter().map(|seen| (seen.reel, seen.timers)).unzip();
        let tape = Tape::new(records);
        let ends = (0..).zip(&moments).filter_map(|(moment, instant)| {
            let (step, node) = instant.ended?;
            Some((step, node, moment))
        });
        let mut ended: Vec<_> = ends.collect();
        ended.sort_unstable();
        Film {
            moments,
            ended,
            reels,
            tape,
            timers,
            snapshots: self.snapshots,
            matches,
            patience: 0,
            election_timeout_max: 0,
            keeps_writes: false,
            keeps_write_order: true,
            recovers_wiped: 0,
            plights: self.plights,
            findings: self.findings,
            mistakes: self.mistakes,
            leases: self.leases,
            quorum_sizes: self.quorum_sizes,
            contents: self.contents,
            log: self.log,
            queue_lengths,
            leader_clocks,
            conditions: self.conditions,
        }
    }
}

impl Seen {
    /// Records one node. Returns the step of the node that ended since the last scene, if there is one.
    fn take(&mut self, scene: &dyn Scene, node: NodeId, moment: Moment) -> Option<u32> {
        let (server, stored) = (scene.server(node), scene.stored(node));
        let anew = server.life != self.frame.life;
        let ends = self.frame.up && (anew || !server.up);
        let over = !server.blocked && server.up;
        let ended = over && (server.step != self.step || !self.over);
        if server.step != self.step && self.frame.role == Role::Leader {
            self.leader_clock.push((server.step, server.clock));
        }
        (self.step, self.over) = (server.step, over);
        let timers = Timers { election: server.election, interval: server.interval };
        if self.timers.last().is_none_or(|(_, last)| *last != timers) {
            self.timers.push((moment, timers));
        }
        if self.queue_lengths.last().map_or(0, |(_, length)| *length) != server.inbox {
            self.queue_lengths.push((moment, server.inbox));
        }
        let look = scene.look(node);
        let covered = match (server.up, ended) {
            (true, true) => scene.covered(node),
            (true, false) => self.frame.covered,
            (false, _) => stored.covered,
        };
        let frame = Frame {
            up: server.up,
            life: server.life,
            role: look.role,
            term: look.term,
            commit_index: look.commit_index,
            last_applied: look.last_applied,
            last_index: look.last_index,
            covered,
            stored_term: stored.hard_state.term,
            stored_vote: stored.hard_state.vote,
            members: scene.membership(node),
        };
        if frame != self.frame {
            self.reel.frames.push((moment, frame));
        }
        let before = std::mem::replace(&mut self.frame, frame);
        if ended {
            self.read_memory(scene, node, &look, &before, moment);
            self.read_matches(scene, node, moment);
        } else if !server.up && !self.memory.is_empty() {
            self.memory.clear();
            self.reel.memory.changes.push(Change { moment, from: 1, entries: Vec::new() });
        }
        self.read_disk(scene, node, ends || ended && look.changed_from.is_some(), moment);
        ended.then_some(server.step)
    }

    fn read_matches(&mut self, scene: &dyn Scene, node: NodeId, moment: Moment) {
        if self.frame.role != Role::Leader {
            return self.matches.clear();
        }
        for peer in nodes(scene).filter(|peer| *peer != node) {
            let index = scene.progress(node, peer).map_or(0, |progress| progress.match_index);
            let known = self.matches.entry(peer).or_default();
            if known.1 != index {
                *known = (moment, index);
            }
        }
    }

    fn read_memory(
        &mut self,
        scene: &dyn Scene,
        node: NodeId,
        look: &Observation,
        before: &Frame,
        moment: Moment,
    ) {
        let (had, has) = (self.memory.len() as u64, look.last_index);
        let said = look.changed_from.unwrap_or(u64::MAX).max(1);
        let (anew, anew_covered) = (self.frame.life != before.life, self.frame.covered != before.covered);
        if !anew && !anew_covered && said == u64::MAX && had == has {
            return;
        }
        let from = if anew { 1 } else { said.min(had.min(has) + 1) };
        let from =
            if anew_covered { same(&self.memory, from, |index| scene.entry(node, index)) } else { from };
        let read: Vec<Entry> = (from..=has).map_while(|index| scene.entry(node, index)).collect();
        replace(&mut self.memory, from as usize - 1, &read, moment, &mut self.reel.memory);
    }

    fn read_disk(&mut self, scene: &dyn Scene, node: NodeId, wrote: bool, moment: Moment) {
        let Stored { covered, log, unsynced, .. } = scene.stored(node);
        let same_length = covered.saturating_add(log.len() as Index) == self.disk.len() as Index;
        let same_end = same_length && (log.is_empty() || log.last() == self.disk.last());
        let anew_covered = std::mem::replace(&mut self.covered_on_disk, covered) != covered;
        if same_end && !anew_covered && unsynced == self.unsynced && !wrote {
            return;
        }
        self.unsynced = unsynced;
        let entry = |index| scene.stored_entry(node, index);
        let from = covered.min(self.disk.len() as Index) + 1;
        let from = if anew_covered { same(&self.disk, from, entry) } else { from };
        let read: Vec<Entry> = (from..=covered).map_while(entry).chain(log.iter().copied()).collect();
        replace(&mut self.disk, from as usize - 1, &read, moment, &mut self.reel.disk);
    }
}

/// Goes back from index `from` while the entries of `log` differ from those of `entry`. Returns the first index that
/// differs, or `from` if the entry before it is equal.
fn same(log: &[Entry], from: Index, entry: impl Fn(Index) -> Option<Entry>) -> Index {
    let differs = |index: &Index| entry(*index) != log.get(*index as usize - 1).copied();
    from - (1..from).rev().take_while(differs).count() as Index
}

/// Replaces everything after the first `kept` entries of a log by `read`, and stores the change if there is one.
fn replace(log: &mut Vec<Entry>, kept: usize, read: &[Entry], moment: Moment, into: &mut Log) {
    let same = log[kept..].iter().zip(read).take_while(|(old, new)| old == new).count();
    if same == read.len() && log.len() == kept + same {
        return;
    }
    log.truncate(kept + same);
    log.extend_from_slice(&read[same..]);
    into.changes.push(Change { moment, from: (kept + same) as u64 + 1, entries: read[same..].to_vec() });
}
