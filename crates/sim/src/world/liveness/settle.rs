//! The settle phase: faults end, a quorum comes back, and the cluster must make progress by itself.
//!
//! The nemesis stops, cuts end, disks and clocks work, paused processes continue, and no message is lost any more. Only
//! faults that the scenario marks as standing stay. In half of the runs a drawn minority is taken out, because a spare
//! node hides bugs with quorums. Those of its nodes that are down stay down. The others crash at once if the scenario
//! has random crashes anyway, and otherwise after stage 2, or in stage 4 if the leader is among them. If the members of
//! the cluster can change, all nodes come back, and only members have to agree. The stages are:
//!
//! 1. The scenario's clients keep running, and a command must be committed.
//! 2. The clients stop, and the nodes must catch up. `undisturbed` has the details of these two stages.
//! 3. A new request must be answered, and all live nodes that the leader hears must have applied the same commands.
//! 4. The leader crashes, if a quorum is left without it, and the same must hold again. A healthy
//!    leader hides bugs with elections.
//! 5. All nodes come back, and all must have applied the same commands. So `finally` is about the whole cluster.
//!
//! After stages 3 and 5, `probes` repeats what the run left unfinished.
//!
//! Each stage may take twenty times the longest election timeout, plus the time for the backlog: two mean round trips,
//! sync included, for every entry of the longest log and every event in an inbox. That is enough for a system that
//! sends entries one by one and syncs each of them. A faster system never needs that long, but its stalls are noticed
//! later. A scenario can set another limit, for example if its election timeouts do not promise a leader that soon.

use crate::node::disk::Condition;
use crate::queue::event::Scheduled;
use crate::record::trace::What;
use crate::replica::System;
use crate::verdict::Settling;
use crate::world::World;
use crate::world::faults::Standing;
use crate::world::faults::targets::draw_some;
use crate::world::liveness::agreement::LastCommand;
use crate::world::liveness::exchanges::Exchanges;
use crate::world::liveness::stage::Stage;
use whitewater_check::types::{At, Command, Index, Nanos, NodeId, Term};
use whitewater_scenario::chance::Purpose;
use whitewater_scenario::plan::{Act, Target};
use whitewater_scenario::predicate::Aspects;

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
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Settle {
    /// When the phase began.
    since: Nanos,
    /// The new request that must be answered, from the third stage on.
    probe: Option<Command>,
    /// The nodes that the simulator keeps down in this stage.
    pub kept_down: u64,
    /// The live nodes that are to crash so that only a quorum is left.
    spare: u64,
    /// The leader that the simulator has crashed, and when.
    pub crashed_leader: Option<(NodeId, Nanos)>,
    /// The leader at the start of this stage, and its term.
    pub first_leader: Option<(NodeId, Term)>,
    /// When the current stage began, and the last step before it.
    pub began: At,
    /// When the current stage must have ended.
    pub(super) deadline: Nanos,
    /// How many stages were repeated for a leader without an entry of its own term.
    repeats: u8,
    pub(super) last_command: LastCommand,
    /// The current stage.
    pub(super) stage: Stage,
    /// How the phase has ended, if it has.
    pub end: Option<End>,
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
        let Some(settle) = self.settle else { return self.end_faults() };
        if self.probes.is_active() {
            self.poll_probe();
        } else if settle.end.is_some() {
            // The run is over.
        } else if settle.probe.is_none() {
            self.poll_stage();
        } else if self.environment.now >= settle.deadline {
            if settle.repeats < MAX_REPEATS && self.new_leader_needs_write(&settle) {
                self.settle = Some(Settle { repeats: settle.repeats + 1, ..settle });
                self.repeat_stage();
            } else {
                self.fail_stage();
            }
        }
    }

    pub(super) fn stage(&self) -> Option<Stage> {
        self.settle.as_ref().map(|settle| settle.stage)
    }

    /// Returns true if a leader that appends no no-op was elected after the stage's write. It may not commit
    /// what it inherited until it gets a write of its own (§5.4.2).
    fn new_leader_needs_write(&self, settle: &Settle) -> bool {
        let new_leader = self.leader_and_term().filter(|leader| Some(*leader) != settle.first_leader);
        self.is_committing() && new_leader.is_some_and(|(leader, term)| self.lacks_own_entry(leader, term))
    }

    /// Ends the phase, because a stage or a probe has timed out.
    pub(super) fn fail_stage(&mut self) {
        let end = if self.find_excuse().is_some() { End::Impossible } else { End::Stalled };
        self.settle = self.settle.map(|settle| Settle { end: Some(end), ..settle });
    }

    /// After a probe, the cluster must complete a write and catch up again.
    pub(super) fn repeat_stage(&mut self) {
        if let Some(settle) = self.settle {
            self.begin_write_stage(settle.stage);
        }
    }

    fn end_faults(&mut self) {
        self.environment.gauges.rest(self.environment.now, self.environment.clients.answers());
        self.measure_before_recovery();
        if !self.plan.settles {
            self.is_told = true;
            return;
        }
        self.nemesis.stop();
        self.exchanges = Exchanges::recording(self.plan.nodes);
        let standing = Standing::of(&self.timeline.standing);
        self.environment.network.calm();
        let remaining = self.mend_all_but(&standing.cuts);
        self.let_go(|interceptor| interceptor.end_all_but(&standing.interceptions));
        self.environment.note_cluster(What::Settling, remaining as u64, 0);
        self.settle = Some(Settle { since: self.environment.now, ..Settle::default() });
        self.begin_loaded_stage();
        self.recover(&standing);
    }

    /// Ends the faults of nodes, except standing ones, and restarts the nodes.
    fn recover(&mut self, standing: &Standing) {
        let everybody = self.nodes().fold(0, |set, node| set | node.bit());
        self.each(everybody & !standing.stalled, Self::unstall);
        self.each(everybody & !standing.broken, |world, node| world.set_condition(node, Condition::Works));
        let drifting = self.nemesis.drifting & !standing.drifting;
        self.each(drifting, |world, node| world.set_clock_rate(node, None));
        // Random crashes may strike at any time, so they may also end by leaving a bare quorum. Some elections get
        // stuck only then. In any other scenario, a crash could repair a node before the simulator has seen it stuck.
        let may_crash = self
            .plan
            .chaos
            .iter()
            .flat_map(|chaos| &chaos.pick)
            .any(|pick| matches!(pick.act, Act::Crash(_)));
        let left_out = everybody & !self.draw_who_is_needed(if may_crash { 0 } else { self.live() });
        let spare = if may_crash { 0 } else { left_out & self.live() };
        let kept_down = left_out & !spare;
        self.settle = self.settle.map(|settle| Settle { kept_down, spare, ..settle });
        self.tell_settling(everybody & !kept_down, kept_down);
        self.each(kept_down, Self::crash);
        self.resume(everybody & !kept_down & !standing.paused);
        self.restart(everybody & !kept_down);
    }

    /// Draws the nodes with which the cluster must work: all that can come back, or in half of the runs a bare quorum
    /// of them. If standing faults keep the nodes of that quorum from hearing each other, it takes all. The quorum has
    /// as many of the `preferred` nodes as possible.
    fn draw_who_is_needed(&self, preferred: u64) -> u64 {
        let (able, luck) = (self.able(), self.environment.keys.key(Purpose::Settle, 0));
        if self.roster.founders.is_some() || luck.draw(0) & 1 == 0 {
            return able;
        }
        let (sizes, nodes) = (&self.roster.sizes, u32::from(self.plan.nodes));
        let size = sizes.election(nodes).max(sizes.commit(nodes)) as u8;
        let first = draw_some(able & preferred, size, luck.subkey(1));
        let quorum = first | draw_some(able & !preferred, size - first.count_ones() as u8, luck.subkey(1));
        let standing = Standing::of(&self.timeline.standing);
        let working = quorum & !(standing.paused | standing.stalled | standing.broken);
        if self.would_have_quorum(working) { quorum } else { able }
    }

    /// The nodes that can come back.
    fn able(&self) -> u64 {
        let standing = Standing::of(&self.timeline.standing);
        self.node_set(|node| {
            !self.environment.processes[node.slot()].disk.damaged && standing.down & node.bit() == 0
        })
    }

    /// Begins a stage with a new request that the cluster must answer.
    pub(super) fn begin_write_stage(&mut self, stage: Stage) {
        let write = self.send_probe_write();
        self.begin_stage(stage, Some(write));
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
    pub(super) fn begin_stage(&mut self, stage: Stage, probe: Option<Command>) {
        let Some(settle) = self.settle else { return };
        let (limit, began) = (self.limit_of(stage), self.environment.at(self.acting));
        // The stages without a write schedule their own polls.
        if probe.is_some() {
            self.environment.schedule(limit, Scheduled::End);
        }
        self.settle = Some(Settle {
            probe,
            kept_down: if stage == Stage::Complete { !self.able() } else { settle.kept_down },
            first_leader: self.leader_and_term(),
            began,
            deadline: began.time.saturating_add(limit),
            last_command: self.track_last_command(LastCommand::default()),
            stage,
            ..settle
        });
        self.environment.news = Aspects::ALL;
    }

    /// How long a stage may take.
    pub(super) fn limit_of(&self, stage: Stage) -> Nanos {
        let tally = &self.environment.tally;
        // One more commit needs no entry beyond the first of the leader's term.
        let entries =
            if stage == Stage::Loaded { tally.applied.max(tally.inherited) } else { self.backlog() };
        self.plan.settle_within.unwrap_or_else(|| self.patience(entries))
    }

    /// How long a stage may take if the scenario does not say, and this many entries or events wait.
    pub(super) fn patience(&self, backlog: u64) -> Nanos {
        let (timing, round_trip) = (&self.plan.timing, self.environment.mean_round_trip());
        let backlog = backlog.saturating_mul(2).saturating_mul(round_trip);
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
        let waiting: usize = self.environment.processes.iter().map(|process| process.inbox.len()).sum();
        self.longest_log().saturating_add(waiting as u64)
    }

    /// The highest last index in any node's memory or on any disk.
    pub(super) fn longest_log(&self) -> Index {
        let in_memory = self.environment.looks.iter().map(|look| look.last_index);
        let on_disk = self.environment.processes.iter().map(|process| process.disk.last_index());
        in_memory.chain(on_disk).max().unwrap_or(0)
    }

    /// Returns true if the run is over.
    #[inline]
    pub(crate) fn settled(&mut self) -> bool {
        match &self.settle {
            None => self.is_told,
            Some(settle) => settle.end.is_some() || self.settles(),
        }
    }

    /// Begins the next stage if the cluster has passed this one. Returns true if there is none. It checks the cluster
    /// only if something has changed.
    #[inline(never)]
    fn settles(&mut self) -> bool {
        let Some(&Settle { stage, probe, last_command, .. }) = self.settle.as_ref() else { return false };
        if stage == Stage::Loaded {
            if self.has_committed_under_load() {
                self.begin_idle_stage();
            }
            return false;
        }
        let is_answered = probe.is_none_or(|probe| self.environment.clients.is_answered(probe));
        if !is_answered || self.probes.is_active() || !self.take_news() {
            return false;
        }
        let last_command = self.track_last_command(last_command);
        self.settle.iter_mut().for_each(|settle| settle.last_command = last_command);
        self.agree() && self.end_stage(stage)
    }

    /// The cluster has passed a stage. Returns true if it was the last.
    fn end_stage(&mut self, stage: Stage) -> bool {
        if stage == Stage::Idle {
            // A leader must show that it completes a write before a crash can replace it. Followers need not wait.
            let leader = self.leader().map_or(0, NodeId::bit);
            if let Some(settle) = self.settle.filter(|settle| settle.spare & leader == 0) {
                self.take_out(settle.spare);
            }
            self.begin_write_stage(Stage::Recovered);
            return false;
        }
        // The simulator causes the elections that follow.
        self.requests.close_transfers();
        let continues = stage == Stage::Recovered && (self.start_probe(false) || self.crash_some())
            || stage != Stage::Complete && self.restart_all();
        if continues {
            return false;
        }
        let end = (!self.start_probe(true)).then_some(End::Settled);
        self.settle = self.settle.map(|settle| Settle { end, stage: Stage::Complete, ..settle });
        // In a run that ends with an excuse, the whole liveness check counts as skipped instead.
        if let Some(reason) = self.undisturbed.undecided.filter(|_| end.is_some()) {
            self.probes.omitted.get_or_insert(reason);
        }
        end.is_some()
    }

    /// Returns true if a node or a link has changed since the last call.
    fn take_news(&mut self) -> bool {
        let of_links = std::mem::take(&mut self.environment.interceptor.has_news);
        std::mem::take(&mut self.environment.news) != Aspects::NOTHING || of_links
    }

    /// Restarts all nodes that are down and can come back. Returns true if there was any.
    fn restart_all(&mut self) -> bool {
        let down = self.able() & !self.live();
        if down == 0 {
            return false;
        }
        self.tell(Act::Restart(Target::Nodes(down)), None);
        self.restart(down);
        self.watch();
        self.begin_stage(Stage::Complete, self.settle.and_then(|settle| settle.probe));
        true
    }

    /// Crashes the spare nodes, or else the leader. Returns true if a quorum was left for that.
    fn crash_some(&mut self) -> bool {
        let (Some(settle), Some(leader)) = (self.settle, self.leader()) else { return false };
        let has_crashed = self.take_out(settle.spare) || self.take_out(leader.bit());
        if has_crashed {
            self.begin_write_stage(Stage::Crashed);
        }
        has_crashed
    }

    /// Crashes nodes until the last stage, if the others contain a quorum whose nodes hear each other. Returns true
    /// if it did.
    fn take_out(&mut self, nodes: u64) -> bool {
        let is_possible = nodes != 0 && self.would_have_quorum(self.live() & self.healthy() & !nodes);
        let Some(settle) = self.settle.filter(|_| is_possible) else { return false };
        self.tell(Act::Crash(Target::Nodes(nodes)), None);
        let leader = self.leader().filter(|leader| nodes & leader.bit() != 0);
        let crashed_leader = leader.map(|leader| (leader, self.environment.now));
        self.settle =
            Some(Settle { kept_down: settle.kept_down | nodes, spare: 0, crashed_leader, ..settle });
        self.each(nodes, Self::crash);
        self.watch();
        true
    }

    pub(crate) fn leader_and_term(&self) -> Option<(NodeId, Term)> {
        self.leader().map(|leader| (leader, self.environment.looks[leader.slot()].term))
    }

    /// Returns true if the leader has committed what this stage asks of it.
    pub(crate) fn is_committing(&self) -> bool {
        self.settle.is_some_and(|settle| match settle.probe {
            Some(probe) => self.environment.clients.is_answered(probe),
            None => settle.stage == Stage::Idle && self.has_committed_while_idle(),
        })
    }

    /// How many applied entries hold no request that a client sent before the settle phase.
    pub(crate) fn committed_while_settling(&self) -> u64 {
        let Some(settle) = self.settle else { return 0 };
        let checks = &self.environment.checks;
        let commands = (1..=checks.last_applied()).filter_map(|index| checks.first_applied(index)?.command);
        let is_late = |command: &Command| {
            checks.history().get(*command).is_none_or(|it| it.invoked.time >= settle.since)
        };
        commands.filter(is_late).count() as u64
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

    /// Why Raft does not promise that this cluster settles, if it did not settle for that reason.
    pub(crate) fn excuse(&self) -> Option<String> {
        self.settle.filter(|settle| settle.end == Some(End::Impossible))?;
        self.find_excuse()
    }
}
