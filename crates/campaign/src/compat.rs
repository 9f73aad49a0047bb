//! The names that this crate had in earlier releases. They keep working, but are hidden from the documentation.
//!
//! Each module here belongs to the public module of the same name, which re-exports its contents.

use crate::batch::Batch;
use crate::debug::Debugger;
use crate::debug::Response;
use crate::debug::command::Command;
use crate::debug::command::CommandSpec;
use crate::debug::recording::Stop;
use crate::debug::recording::StopTable;
use crate::explore::ExploreResult;
use crate::explore::SearchIdentity;
use crate::fuzz::Fuzz;
use crate::fuzz::Results;
use crate::fuzz::WorkerStatus;
use crate::group::ExampleDecision;
use crate::group::FailureGroup;
use crate::group::FailureGroups;
use crate::recording::Moment;
use crate::recording::Recording;
use crate::recording::indexed_trace::IndexedTrace;
use crate::recording::indexed_trace::MessagePath;
use crate::recording::node_history::LogChange;
use crate::recording::node_history::LogHistory;
use crate::recording::node_history::NodeFaults;
use crate::recording::node_history::NodeHistory;
use crate::recording::node_history::NodeState;
use crate::replay::Replay;
use crate::schedule::SeedQueue;
use crate::seeds::SeedRange;
use crate::shard::Shard;
use crate::summary::Evaluation;
use crate::summary::ScenarioStatus;
use crate::summary::Summary;
use crate::zoo::DetectionResults;
use crate::zoo::DetectionSelector;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::types::At;
use whitewater_check::types::Entry;
use whitewater_check::types::Index;
use whitewater_check::types::Nanos;
use whitewater_check::types::NodeId;
use whitewater_check::types::Term;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::trace::Record;
use whitewater_sim::verdict::ExpectationResult;
use whitewater_sim::verdict::Verdict;

pub(crate) mod root {
    /// A deprecated alias of [`batch`](crate::batch).
    #[deprecated(note = "use `batch`")]
    #[doc(hidden)]
    pub mod leg {
        pub use crate::jobs::batch::*;
    }

    #[doc(hidden)]
    pub use crate::{
        atomic_file as whole, blame_check as truth, determinism as twice, finding as failure,
        recording as film, schedule as turns, support as fit, test_api as assert,
    };
}

pub(crate) mod atomic_file {
    #[doc(hidden)]
    pub use crate::atomic_file::prepare_folder as ready;
    #[doc(hidden)]
    pub use crate::atomic_file::{check_writable as probe, is_process_alive as is_alive};
}

pub(crate) mod batch {
    #[doc(hidden)]
    pub use crate::batch::RunnerFactory as MakeRunner;
}

pub(crate) mod blame_check {
    #[doc(hidden)]
    pub use crate::blame_check::{
        BlameCheck as Weighed, BlameCheckTotals as Stories, BugFixOptions as Honesty, check_blame as weigh,
        check_explanations as stories,
    };
}

pub(crate) mod capsule {
    #[doc(hidden)]
    pub use crate::capsule::single_run_plan as single_run;
    #[doc(hidden)]
    pub use crate::capsule::{resolved_scenario as written_out, violation_messages as facts};
}

pub(crate) mod debug {
    #[doc(hidden)]
    pub use crate::debug::{
        NumberedBreakpoint as Break, Response as Answer, StopReason as Reason, breakpoints as traps,
        paused as still,
    };
}

pub(crate) mod debug_breakpoints {
    #[doc(hidden)]
    pub use crate::debug::breakpoints::{Breakpoint as Trap, WatchedValue as Watched};
}

pub(crate) mod debug_causes {
    #[doc(hidden)]
    pub use crate::debug::causes::{
        CauseLink as Link, InFlightMessage as Airborne, PendingRequest as Pending,
    };
}

pub(crate) mod debug_command {
    #[doc(hidden)]
    pub use crate::debug::command::{
        COMMANDS as VERBS, CommandSpec as Verb, GotoTarget as Goal, MessageEdit as Meddling,
    };
}

pub(crate) mod debug_paused {
    #[doc(hidden)]
    pub use crate::debug::paused::{PausedCluster as Still, PausedNode as NodeStill};
}

pub(crate) mod debug_recording {
    #[doc(hidden)]
    pub use crate::debug::recording::{Stop as Moment, StopTable as Recording};
}

pub(crate) mod explore {
    #[doc(hidden)]
    pub use crate::explore::{
        CheckpointRejection as Unverified, EndReason as End, ExploreResult as Explored, PauseCheck as Pause,
        ProgressCallback as Progress, SearchCheckpoint as Saved, SearchIdentity as Identity,
        estimate_remaining_states as left,
    };
}

pub(crate) mod finding {
    #[doc(hidden)]
    pub use crate::finding::matching_finding as counterpart;
}

pub(crate) mod fuzz {
    #[doc(hidden)]
    pub use crate::fuzz::CauseOccurrences as Occurrences;
    #[doc(hidden)]
    pub use crate::fuzz::{
        FuzzListener as Records, FuzzOptions as How, ResumeState as Begun, WorkerStatus as Post,
    };
}

pub(crate) mod group {
    #[doc(hidden)]
    pub use crate::group::{
        ExampleDecision as Place, FailureGroup as Group, FailureGroups as Groups, ShrinkSummary as Smaller,
    };
}

pub(crate) mod recording {
    #[doc(hidden)]
    pub use crate::recording::{
        MomentInfo as Instant, Recording as Film, indexed_trace as tape, node_history as reel,
        record as film, record_until as film_until, record_with_contents as film_in_full,
    };
}

pub(crate) mod recording_indexed_trace {
    #[doc(hidden)]
    pub use crate::recording::indexed_trace::{
        IndexedTrace as Tape, MessagePath as Arrow, received_kind as arrived, sent_kind as left,
    };
}

pub(crate) mod recording_node_history {
    #[doc(hidden)]
    pub use crate::recording::node_history::{
        LogChange as Change, LogHistory as Log, NodeFaults as Plight, NodeHistory as Reel, NodeState as Frame,
    };
}

pub(crate) mod run {
    #[doc(hidden)]
    pub use crate::run::{RunEvent as News, RunOptions as How};
}

pub(crate) mod schedule {
    #[doc(hidden)]
    pub use crate::schedule::SeedQueue as Turns;
}

pub(crate) mod seeds {
    #[doc(hidden)]
    pub use crate::seeds::ParseSeedError as NoSeed;
}

pub(crate) mod shard {
    #[doc(hidden)]
    pub use crate::shard::ParseShardError as NoShard;
}

pub(crate) mod shrink {
    #[doc(hidden)]
    pub use crate::shrink::{
        FailingCase as Case, FailingRunSize as Size, ShrinkOptions as How, ShrinkResult as Shrunk,
        count_faults as faults, needed_faults as needs, needed_faults_of_capsule as needs_of_capsule,
        needed_faults_with as needs_with,
    };
}

pub(crate) mod smallest {
    #[doc(hidden)]
    pub use crate::smallest::{SmallestRun as Smallest, shrink_first_failure as smallest};
}

pub(crate) mod summary {
    #[doc(hidden)]
    pub use crate::summary::{
        Evaluation as Judged, ExpectationCounts as Expectation, PerRunHistograms as PerRun,
        QuantileBound as Limit, RunCount as Found, ScenarioStatus as Standing,
    };
}

pub(crate) mod support {
    #[doc(hidden)]
    pub use crate::support::unsupported_parts as misfits;
}

pub(crate) mod test_api {
    #[doc(hidden)]
    pub use crate::test_api::SEEDS_ENV_VAR as SEEDS;
}

pub(crate) mod trail {
    #[doc(hidden)]
    pub use crate::trail::parse_label as known;
}

pub(crate) mod why {
    #[doc(hidden)]
    pub use crate::why::{
        Explanation as Story, MAX_LINES as LONGEST, explain as why, run_and_explain as filmed,
        run_and_explain_plan as told,
    };
}

pub(crate) mod zoo {
    #[doc(hidden)]
    pub use crate::zoo::{
        CampaignResult as Caught, Detection as Sighting, DetectionGoal as Quarry,
        DetectionOptions as Hunting, DetectionResults as Bag, DetectionSelector as Lens,
        EVALUATION_SIZES as SIZES, count_untriggered as untried, measure_detection as hunt,
        measure_detection_within as hunt_within, measure_first_detection as hunt_first,
    };
}

#[doc(hidden)]
impl Batch<'_> {
    pub fn refusal(&self) -> Option<Unsupported> {
        self.unsupported_reason()
    }
}

#[doc(hidden)]
impl CommandSpec {
    pub fn named(name: &str) -> Option<&'static Self> {
        Self::find(name)
    }
}

#[doc(hidden)]
impl Debugger {
    pub fn left_at(&self) -> Option<u32> {
        self.first_edit_step()
    }

    pub fn moment(&self) -> &Stop {
        self.current_stop()
    }

    pub fn obey(&mut self, command: &Command) -> Response {
        self.dispatch(command)
    }

    pub fn of_batch(batch: &Batch<'_>, stop_early: bool) -> Result<Self, Unsupported> {
        Self::from_batch(batch, stop_early)
    }

    pub fn recording(&self) -> &StopTable {
        self.stop_table()
    }
}

#[doc(hidden)]
impl DetectionResults {
    pub fn missed(&self, selector: DetectionSelector) -> usize {
        self.missed_campaign_count(selector)
    }

    pub fn mostly(&self, selector: DetectionSelector) -> Option<&str> {
        self.most_common(selector)
    }
}

#[doc(hidden)]
impl<'a> Evaluation<'a> {
    pub fn bounded(self) -> impl Iterator<Item = (usize, ExpectationResult)> {
        self.bound_results()
    }

    pub fn standing(self) -> ScenarioStatus {
        self.status()
    }

    pub fn unjudged(self) -> impl Iterator<Item = &'a str> {
        self.unevaluated()
    }
}

#[doc(hidden)]
impl ExploreResult {
    pub fn length(&self) -> usize {
        self.depth()
    }
}

#[doc(hidden)]
impl FailureGroup {
    pub fn covers(&self, expectation_text: &str) -> bool {
        self.reports_unmet_expectation(expectation_text)
    }

    pub fn of(file: &str, verdict: &Verdict) -> Option<Self> {
        Self::from_verdict(file, verdict)
    }
}

#[doc(hidden)]
impl FailureGroups {
    pub fn place(&self, group: &FailureGroup) -> ExampleDecision {
        self.decide_example(group)
    }
}

#[doc(hidden)]
impl Fuzz {
    pub fn go_on(&mut self) {
        self.restart_workers()
    }

    pub fn is_over(&self) -> bool {
        self.is_finished()
    }

    pub fn leave(&self) {
        self.cancel()
    }

    pub fn posts(&self) -> Vec<Option<WorkerStatus>> {
        self.worker_statuses()
    }

    pub fn so_far(&self) -> Results {
        self.partial_results()
    }
}

#[doc(hidden)]
impl IndexedTrace {
    pub fn arrows(&self) -> Vec<MessagePath> {
        self.message_paths()
    }

    pub fn event(&self, step: u32) -> Option<(usize, &Record)> {
        self.step_start(step)
    }

    pub fn of_step(&self, step: u32) -> impl Iterator<Item = (usize, &Record)> {
        self.step_records(step)
    }

    pub fn sender(&self, arrival: usize) -> Option<usize> {
        self.send_pos(arrival)
    }
}

#[doc(hidden)]
impl LogHistory {
    pub fn lost(&self, index: Index, entry: Entry, after: Moment) -> Option<Moment> {
        self.lost_at(index, entry, after)
    }

    pub fn whole(&self, moment: Moment) -> Vec<Entry> {
        self.entries_at(moment)
    }

    pub fn writer(&self, index: Index, moment: Moment) -> Option<&LogChange> {
        self.last_change(index, moment)
    }
}

#[doc(hidden)]
impl NodeHistory {
    pub fn first(&self, since: Moment, predicate: impl Fn(&NodeState) -> bool) -> Option<Moment> {
        self.first_moment_where(since, predicate)
    }

    pub fn frame(&self, moment: Moment) -> NodeState {
        self.state(moment)
    }

    pub fn since(&self, moment: Moment, predicate: impl Fn(&NodeState) -> bool) -> Option<Moment> {
        self.state_matches_since(moment, predicate)
    }
}

#[doc(hidden)]
impl Recording {
    pub fn after(&self, pos: usize) -> Moment {
        self.moment_after(pos)
    }

    pub fn at(&self, node: NodeId, moment: Moment) -> At {
        self.location(node, moment)
    }

    pub fn before(&self, pos: usize) -> Moment {
        self.moment_before(pos)
    }

    pub fn end_of(&self, step: u32, node: NodeId) -> Moment {
        self.step_end(step, node)
    }

    pub fn event(&self, node: NodeId, moment: Moment) -> Option<(usize, &Record)> {
        self.step_event(node, moment)
    }

    pub fn frame(&self, node: NodeId, moment: Moment) -> NodeState {
        self.state(node, moment)
    }

    pub fn last(&self, node: NodeId, moment: Moment) -> (Index, Term) {
        self.last_log_id(node, moment)
    }

    pub fn mistakes(&self) -> &[At] {
        self.bug_steps()
    }

    pub fn noted(&self, moment: Moment) -> usize {
        self.trace_len(moment)
    }

    pub fn patience(&self) -> Nanos {
        self.election_timeout_min()
    }

    pub fn plight(&self, node: NodeId) -> Option<NodeFaults> {
        self.final_faults(node)
    }

    pub fn reel(&self, node: NodeId) -> &NodeHistory {
        self.history(node)
    }

    pub fn stored(&self, node: NodeId, index: Index, moment: Moment) -> Option<Entry> {
        self.stored_entry(node, index, moment)
    }

    pub fn tape(&self) -> &IndexedTrace {
        self.trace()
    }
}

#[doc(hidden)]
impl Replay {
    pub fn is_same(&self) -> bool {
        self.is_identical()
    }
}

#[doc(hidden)]
impl SearchIdentity {
    pub fn waiving(self, exemptions: &Exemptions) -> Self {
        self.with_waivers(exemptions)
    }
}

#[doc(hidden)]
impl SeedQueue {
    pub fn taken(&self, index: usize) -> Option<SeedRange> {
        self.taken_seeds(index)
    }
}

#[doc(hidden)]
impl SeedRange {
    pub fn argument(self) -> String {
        self.to_argument()
    }

    pub fn list(self) -> Option<String> {
        self.to_list()
    }

    pub fn one(seed: u64) -> Self {
        Self::single(seed)
    }
}

#[doc(hidden)]
impl Shard {
    pub fn of(self) -> u64 {
        self.total()
    }
}

#[doc(hidden)]
impl Summary {
    pub fn bounded(&self) -> impl Iterator<Item = (usize, ExpectationResult)> {
        self.bound_results()
    }

    pub fn judged(&self, scenario: &Scenario) -> Evaluation<'_> {
        self.evaluate(scenario)
    }

    pub fn of_batch(batch: &Batch<'_>) -> Self {
        Self::for_batch(batch)
    }

    pub fn of_plan(seeds: SeedRange, plan: &Plan) -> Self {
        Self::for_plan(seeds, plan)
    }

    pub fn refuse(&mut self, reason: String) {
        self.record_rejection(reason)
    }

    pub fn standing(&self) -> ScenarioStatus {
        self.status()
    }
}
