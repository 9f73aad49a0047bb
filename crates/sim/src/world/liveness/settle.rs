//! The settle phase: faults end, a quorum comes back, and the cluster must make progress by itself.
//!
//! The nemesis stops, cuts end, disks and clocks work, paused processes continue, and no message is lost any more. Only
//! faults that the scenario marks as standing stay. In half of the runs all nodes come back. In the other half a drawn
//! majority comes back and the others stay down, because a spare node hides mistakes with quorums. If the members of the
//! cluster can change, all nodes come back, and only members have to agree. The phase has three stages:
//!
//! 1. A new request must be answered, and all live nodes that the leader hears must have applied the same commands.
//! 2. The leader crashes, if a quorum is left without it, and the same must hold again. A healthy leader hides mistakes
//!    with elections.
//! 3. All nodes come back, and all must have applied the same commands. So `finally` is about the whole cluster.
//!
//! After stages 1 and 3, `probes` repeats what the run left unfinished.
//!
//! Each stage may take twenty times the longest election timeout, plus the time for the backlog: two mean round trips,
//! sync included, for every entry of the longest log and every event in an inbox. That is enough for a system that
//! sends entries one by one and syncs each of them. A faster system never needs that long, but its stalls are noticed
//! later. A scenario can set another limit, for example if its election timeouts do not promise a leader that soon.

use crate::chance::Purpose;
use crate::node::disk::Condition;
use crate::plan::{Act, Target};
use crate::predicate::Aspects;
use crate::queue::event::Scheduled;
use crate::record::trace::What;
use crate::replica::System;
use crate::verdict::Settling;
use crate::world::World;
use crate::world::expectations::span;
use crate::world::faults::Standing;
use crate::world::faults::targets::draw_some;
use crate::world::liveness::excuse::LastHeard;
use crate::world::liveness::health::node_list;
use crate::world::liveness::stall::Stall;
use whitewater_check::finding::{Fact, Finding};
use whitewater_check::observe::Observe;
use whitewater_check::property::Property;
use whitewater_check::types::{At, Command, Nanos, NodeId, Term};

/// How many times the longest election timeout each stage may take.
const PATIENCE: Nanos = 20;

/// How many times longer a stage may take if the members of the cluster can change. A node that has not heard of a change
/// stands for election in terms that the others do not hear of, and its vote may be needed.
const CHANGES: Nanos = 4;

/// How many times the longest election timeout a stage may take if the range of election timeouts is narrow.
/// Randomization then needs many rounds to break a split vote (§5.2, §9.3).
const SPLIT_VOTE_PATIENCE: Nanos = 400;

/// How long the client of the new request waits before it asks the next node, in nanoseconds.
const PROBE: Nanos = 100_000_000;

/// How often a run may repeat a stage for a leader that has no entry of its own term.
const MAX_REPEATS: u8 = 8;

/// The state of the settle phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Settle {
    /// The new request that must be answered.
    probe: Command,
    /// The session of the first such request. The scenario's clients have lower numbers.
    first_session: u32,
    /// The nodes that the simulator keeps down in this stage.
    pub kept_down: u64,
    /// The leader at the start of this stage, and its term.
    pub first_leader: Option<(NodeId, Term)>,
    /// When the current stage began, and the last step before it.
    pub began: At,
    /// When the current stage must have ended.
    deadline: Nanos,
    /// How many stages were repeated for a leader without an entry of its own term.
    repeats: u8,
    /// The current stage.
    stage: Stage,
    /// How the phase has ended, if it has.
    pub end: Option<End>,
}

/// The stages of the settle phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// All nodes, or a majority of them, have come back.
    Recovered,
    /// The leader was crashed.
    LeaderCrashed,
    /// All nodes have come back.
    Complete,
}

/// How the settle phase ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    /// The new request was answered and all nodes agree.
    Settled,
    /// The time ran out.
    Stalled,
    /// The time ran out, but Raft does not promise that this cluster settles; [`World::excuse`] says why.
    Impossible,
}

impl<S: System> World<S> {
    /// Handles the end of the time of faults, or of the time for a stage of the settle phase.
    pub(crate) fn end_of_phase(&mut self) {
        if !self.plan.settles {
            self.environment.gauges.rest(self.environment.now, self.environment.clients.answers());
            self.is_told = true;
            return;
        }
        let Some(settle) = self.settle else { return self.begin_to_settle() };
        if self.probes.is_active() {
            self.poll_probe();
        } else if settle.end.is_none() && self.environment.now >= settle.deadline {
            if settle.repeats < MAX_REPEATS && self.new_leader_needs_write(&settle) {
                self.settle = Some(Settle { repeats: settle.repeats + 1, ..settle });
                self.repeat_stage();
            } else {
                self.fail_stage();
            }
        }
    }

    /// Returns true if a leader that appends no no-op was elected after the stage's write. It may not commit
    /// what it inherited until it gets a write of its own (§5.4.2).
    fn new_leader_needs_write(&self, settle: &Settle) -> bool {
        let new_leader = self.leader_and_term().filter(|leader| Some(*leader) != settle.first_leader);
        self.is_probe_answered()
            && new_leader.is_some_and(|(leader, term)| self.lacks_own_entry(leader, term))
    }

    /// Returns true if the log of `leader` does not end with an entry of `term`.
    pub(super) fn lacks_own_entry(&self, leader: NodeId, term: Term) -> bool {
        let replica = self.replicas[leader.slot()].as_ref();
        replica.is_some_and(|replica| replica.term(replica.look().last_index) != Some(term))
    }

    /// Ends the phase, because a stage or a probe has timed out.
    pub(super) fn fail_stage(&mut self) {
        let end = if self.find_excuse().is_some() { End::Impossible } else { End::Stalled };
        self.settle = self.settle.map(|settle| Settle { end: Some(end), ..settle });
    }

    /// After a probe, the cluster must complete a write and catch up again.
    pub(super) fn repeat_stage(&mut self) {
        if let Some(settle) = self.settle {
            self.ask_anew(settle.stage);
        }
    }

    fn begin_to_settle(&mut self) {
        self.nemesis.stop();
        if !self.timeline.standing.is_empty() {
            self.last_heard = LastHeard::recording(self.plan.nodes);
        }
        let standing = Standing::of(&self.timeline.standing);
        let environment = &mut self.environment;
        environment.gauges.rest(environment.now, environment.clients.answers());
        environment.clients.close();
        environment.network.calm();
        let remaining = self.mend_all_but(&standing.cuts);
        self.let_go(|interceptor| interceptor.end_all_but(&standing.interceptions));
        self.environment.note_cluster(What::Settling, remaining as u64, 0);
        self.ask_anew(Stage::Recovered);
        self.recover(&standing);
    }

    /// Ends the faults of nodes, except standing ones, and restarts the nodes.
    fn recover(&mut self, standing: &Standing) {
        let everybody = self.nodes().fold(0, |set, node| set | node.bit());
        self.each(everybody & !standing.stalled, Self::unstall);
        self.each(everybody & !standing.broken, |world, node| world.set_condition(node, Condition::Works));
        let drifting = self.nemesis.drifting & !standing.drifting;
        self.each(drifting, |world, node| world.set_clock_rate(node, None));
        let able = self.able();
        let back = self.draw_who_comes_back(able);
        self.tell_settling(back, everybody & !back);
        self.keep_down(everybody & !back);
        self.resume(back & !standing.paused);
        self.restart(back);
    }

    /// Crashes nodes until the last stage.
    fn keep_down(&mut self, nodes: u64) {
        self.settle.iter_mut().for_each(|settle| settle.kept_down |= nodes);
        self.each(nodes, Self::crash);
    }

    /// Draws which nodes come back: all nodes that can, or in half of the runs a majority of them. If standing faults
    /// keep the nodes of that majority from hearing each other, all come back.
    fn draw_who_comes_back(&self, able: u64) -> u64 {
        if self.roster.founders.is_some() {
            return able;
        }
        let luck = self.environment.keys.key(Purpose::Settle, 0);
        let majority = draw_some(able, self.plan.nodes / 2 + 1, luck.subkey(1));
        let hears = |nodes: u64| {
            let standing = Standing::of(&self.timeline.standing);
            let working = nodes & !(standing.paused | standing.stalled | standing.broken);
            self.would_have_quorum(working)
        };
        if luck.draw(0) & 1 == 1 && hears(majority) { majority } else { able }
    }

    /// The nodes that can come back.
    fn able(&self) -> u64 {
        let standing = Standing::of(&self.timeline.standing);
        self.node_set(|node| {
            !self.environment.processes[node.slot()].disk.damaged && standing.down & node.bit() == 0
        })
    }

    /// Begins a stage with a new request that the cluster must answer.
    fn ask_anew(&mut self, stage: Stage) {
        let write = self.send_probe_write();
        self.leave_alone(stage, write);
    }

    /// Starts a write that is retried until it completes.
    pub(super) fn send_probe_write(&mut self) -> Command {
        let environment = &mut self.environment;
        let asked = environment.clients.probe(PROBE, environment.now, &environment.keys);
        environment.invoke(&asked);
        environment.request(asked.request);
        asked.request.command
    }

    /// Begins a stage. From now on the cluster gets no help and must settle in time.
    fn leave_alone(&mut self, stage: Stage, probe: Command) {
        let patience = self.plan.settle_within.unwrap_or_else(|| self.patience());
        self.environment.schedule(patience, Scheduled::End);
        let began = self.environment.at(self.acting);
        let deadline = began.time.saturating_add(patience);
        let first_session = self.settle.map_or(probe.client(), |settle| settle.first_session);
        let kept_down = match stage {
            Stage::Recovered | Stage::LeaderCrashed => self.settle.map_or(0, |settle| settle.kept_down),
            Stage::Complete => !self.able(),
        };
        let first_leader = self.leader_and_term();
        let repeats = self.settle.map_or(0, |settle| settle.repeats);
        self.settle = Some(Settle {
            probe,
            first_session,
            kept_down,
            first_leader,
            began,
            deadline,
            repeats,
            stage,
            end: None,
        });
        self.environment.news = Aspects::ALL;
    }

    /// How long a stage may take if the scenario does not say.
    pub(super) fn patience(&self) -> Nanos {
        let (timing, round_trip) = (&self.plan.timing, self.environment.mean_round_trip());
        let backlog = self.backlog().saturating_mul(2).saturating_mul(round_trip);
        let range = timing.election_timeout_max.saturating_sub(timing.election_timeout_min);
        let has_changes = self.roster.founders.is_some();
        // A candidate may have to gain a whole timeout on a voter whose configuration omits it.
        let needed = round_trip.max(if has_changes { timing.election_timeout_max / 2 } else { 0 });
        let times = if (1..needed).contains(&range) {
            SPLIT_VOTE_PATIENCE
        } else if has_changes {
            PATIENCE * CHANGES
        } else {
            PATIENCE
        };
        timing.election_timeout_max.saturating_mul(times).saturating_add(backlog)
    }

    /// How much work may wait: the entries of the longest log, and the events in all inboxes.
    pub(crate) fn backlog(&self) -> u64 {
        let environment = &self.environment;
        let in_memory = environment.looks.iter().map(|look| look.last_index);
        let on_disk = environment.processes.iter().map(|process| process.disk.last_index());
        let longest = in_memory.chain(on_disk).max().unwrap_or(0);
        let waiting: usize = environment.processes.iter().map(|process| process.inbox.len()).sum();
        longest.saturating_add(waiting as u64)
    }

    /// Returns true if the run is over.
    #[inline]
    pub(crate) fn settled(&mut self) -> bool {
        match self.settle {
            None => self.is_told,
            Some(settle) => settle.end.is_some() || self.settles(settle),
        }
    }

    /// Goes on to the next stage if the cluster has settled. Returns true if there is none. It checks the cluster only
    /// if something has changed.
    #[inline(never)]
    fn settles(&mut self, settle: Settle) -> bool {
        let answered = self.environment.clients.is_answered(settle.probe);
        if !answered || self.probes.is_active() || !self.take_news() || !self.agree() {
            return false;
        }
        // The simulator causes the elections that follow.
        self.requests.close_transfers();
        let goes_on = match settle.stage {
            Stage::Recovered => self.start_probe(false) || self.crash_leader() || self.complete(settle.probe),
            Stage::LeaderCrashed => self.complete(settle.probe),
            Stage::Complete => false,
        };
        if goes_on {
            return false;
        }
        let end = (!self.start_probe(true)).then_some(End::Settled);
        self.settle = Some(Settle { end, stage: Stage::Complete, ..settle });
        end.is_some()
    }

    /// Returns true if a node or a link has changed since the last call.
    fn take_news(&mut self) -> bool {
        let of_links = std::mem::take(&mut self.environment.interceptor.has_news);
        std::mem::take(&mut self.environment.news) != Aspects::NOTHING || of_links
    }

    /// Restarts all nodes that are down and can come back. Returns true if there was any.
    fn complete(&mut self, probe: Command) -> bool {
        let down = self.able() & !self.live();
        if down == 0 {
            return false;
        }
        self.tell(Act::Restart(Target::Nodes(down)), None);
        self.restart(down);
        self.watch();
        self.leave_alone(Stage::Complete, probe);
        true
    }

    /// Crashes the leader, if the other nodes contain a quorum whose nodes hear each other. Returns true if it did.
    fn crash_leader(&mut self) -> bool {
        let Some(leader) = self.leader() else { return false };
        if !self.would_have_quorum(self.live() & self.healthy() & !leader.bit()) {
            return false;
        }
        self.tell(Act::Crash(Target::node(leader)), None);
        self.keep_down(leader.bit());
        self.watch();
        self.ask_anew(Stage::LeaderCrashed);
        true
    }

    pub(crate) fn leader_and_term(&self) -> Option<(NodeId, Term)> {
        self.leader().map(|leader| (leader, self.environment.looks[leader.slot()].term))
    }

    pub(crate) fn is_probe_answered(&self) -> bool {
        self.settle.is_some_and(|settle| self.environment.clients.is_answered(settle.probe))
    }

    /// How many applied entries hold requests of the settle phase rather than of the scenario's clients.
    pub(crate) fn committed_probes(&self) -> u64 {
        let Some(settle) = self.settle else { return 0 };
        let checks = &self.environment.checks;
        let commands = (1..=checks.last_applied()).filter_map(|index| checks.first_applied(index)?.command);
        commands.filter(|command| command.client() >= settle.first_session).count() as u64
    }

    /// Returns true if there is a leader with a quorum, and the nodes that must follow it are idle and have
    /// applied the same commands up to the ends of their logs.
    fn agree(&self) -> bool {
        let Some(leader) = self.leader() else { return false };
        let followers = self.must_follow(leader);
        let is_idle = |node: NodeId| !self.environment.processes[node.slot()].blocked;
        let agrees =
            |node: NodeId| followers & node.bit() == 0 || is_idle(node) && self.has_caught_up(node, leader);
        // A node behind a slow or partly blocked link need not catch up, but it counts if it does.
        let keeps_up = |node| self.exchange_messages(leader, node) && self.has_caught_up(node, leader);
        let has_quorum = |nodes| self.roster.committed.members().has_quorum(nodes);
        self.nodes().all(agrees) && has_quorum(followers | self.healthy() & self.node_set(keeps_up))
    }

    /// The healthy members that are linked to the leader, including itself. The leader's own configuration
    /// can add to the committed members, but cannot exempt one.
    pub(super) fn must_follow(&self, leader: NodeId) -> u64 {
        let members = self.roster.committed.members().everybody() | self.membership_at(leader).everybody();
        // A node that halts is restarted for the last stage, and must stay up then.
        let is_last = self.settle.is_some_and(|settle| settle.stage == Stage::Complete);
        let present = if is_last { members } else { members & self.live() };
        present & self.healthy() & self.linked_to(leader)
    }

    /// The nodes that must follow the leader and have not caught up with it.
    pub(crate) fn lagging(&self, leader: NodeId) -> u64 {
        self.must_follow(leader) & self.node_set(|node| !self.has_caught_up(node, leader))
    }

    /// Returns true if a node has applied its whole log, and the same commands as another node.
    fn has_caught_up(&self, node: NodeId, other: NodeId) -> bool {
        let look = &self.environment.looks[node.slot()];
        let up = self.environment.processes[node.slot()].up;
        up && look.last_index == look.last_applied && self.environment.states.agree(node, other)
    }

    /// How the settle phase ended.
    pub(crate) fn settling(&self) -> Settling {
        match self.settle.and_then(|settle| settle.end) {
            None => Settling::NotReached,
            Some(End::Settled) => Settling::Settled,
            Some(End::Stalled) => Settling::Stalled,
            Some(End::Impossible) => Settling::Impossible,
        }
    }

    /// The finding that the cluster has stalled, if it has: how long it had, what keeps it from settling, and which
    /// quorum could have settled.
    pub(crate) fn stalled(&self) -> Option<Finding> {
        let settle = self.settle.filter(|settle| settle.end == Some(End::Stalled))?;
        if let Some(failure) = &self.probes.failure {
            return Some(failure.clone());
        }
        let at = settle.began;
        let waited = span(self.environment.now - at.time);
        let text = format!(
            "{} within {waited}: {}, {}",
            Stall::Recovery.title(),
            self.obstacle(),
            self.why_not_excused()
        );
        Some(Finding { property: Property::Progress, at, facts: vec![Fact::new(at, text)] })
    }

    fn why_not_excused(&self) -> String {
        let healthy = self.healthy();
        let halted = healthy & !self.live();
        if halted != 0 {
            return format!("and {} halted without an injected fault", node_list(halted));
        }
        let quorum = if self.remaining_faults().is_empty() { healthy } else { self.quorum_among(healthy) };
        match (quorum.count_ones(), self.unchallenged_leader()) {
            (_, Some(leader)) if quorum & leader.bit() == 0 => {
                format!("although {leader} is connected to a healthy quorum")
            }
            (2.., _) if self.leader().is_some_and(|leader| quorum & leader.bit() == 0) => {
                format!("although {} are up and could elect another leader", node_list(quorum))
            }
            (1, _) => format!("although {} is up", node_list(quorum)),
            _ => format!("although {} are up and connected", node_list(quorum)),
        }
    }

    /// The heading of the probe that failed, if one did.
    pub(crate) fn failed_probe(&self) -> Option<&'static str> {
        self.probes.failure.as_ref().map(|failure| Stall::of(failure).title())
    }

    /// What the cluster has failed to do.
    pub(crate) fn obstacle(&self) -> String {
        match self.leader() {
            None => "there is no leader".to_owned(),
            Some(leader) if !self.is_probe_answered() => {
                format!("leader {leader} does not complete new requests")
            }
            Some(leader) => {
                let behind = self.lagging(leader);
                let why = match behind {
                    0 => "the nodes are never all idle at the same time".to_owned(),
                    _ => format!("{} did not catch up", node_list(behind)),
                };
                format!("leader {leader} completes new requests but {why}")
            }
        }
    }

    /// Why Raft does not promise that this cluster settles, if it did not settle for that reason.
    pub(crate) fn excuse(&self) -> Option<String> {
        self.settle.filter(|settle| settle.end == Some(End::Impossible))?;
        self.find_excuse()
    }
}
