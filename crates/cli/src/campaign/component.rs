//! A state machine or a log store as a part of a campaign.

use crate::campaign::part::{Part, PartContext};
use crate::campaign::state::CampaignState;
use crate::campaign::watchdog::CHECKPOINT_INTERVAL;
use crate::component::unpack_or_warn;
use crate::output::campaign::NdjsonStream;
use crate::output::eprint;
use crate::output::progress::{ProgressDisplay, ProgressKind};
use std::time::{Duration, Instant};
use whitewater_campaign::fuzz::CauseCounts;
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shard::Shard;
use whitewater_check::exemptions::Exemptions;
use whitewater_components::{
    ComponentCapsule, ComponentKind, ComponentResults, ComponentScenario, Examples, RunCounts, RunListener,
    ScenarioResults, SeedPlan, Target,
};
use whitewater_report::format::{format_number, pluralize};
use whitewater_report::test_report::TestReport;

pub(crate) struct ComponentPart<'a> {
    target: &'a dyn Target,
    /// The results before the first run.
    pub(crate) empty_results: ComponentResults,
    seeds: Vec<SeedRange>,
    /// The failing runs of a verified checkpoint.
    examples: Examples,
}

impl<'a> ComponentPart<'a> {
    /// Divides `runs` among the scenarios. `seeds_of` turns a scenario's share into its seeds, or leaves it out.
    pub(crate) fn new(
        target: &'a dyn Target,
        (first_seed, runs): (u64, u64),
        shard: Option<Shard>,
        seeds_of: impl Fn(ComponentScenario, u64) -> Option<SeedRange>,
    ) -> Self {
        let shares = target.scenarios(runs);
        let select = |&(scenario, runs): &(ComponentScenario, u64)| {
            let seeds = seeds_of(scenario, runs)?;
            let wanted = shard.unwrap_or(Shard::WHOLE).count(seeds).try_into().unwrap_or(u64::MAX);
            Some((ScenarioResults { scenario, runs: RunCounts { wanted, ..RunCounts::default() } }, seeds))
        };
        let (scenarios, seeds): (Vec<_>, Vec<_>) = shares.iter().filter_map(select).unzip();
        let empty_results = ComponentResults {
            details: target.details(),
            flags: Vec::new(),
            profile: None,
            budget: None,
            budgeted_runs: None,
            seeds: None,
            first_seed,
            filtered: scenarios.len() < shares.len(),
            scenarios,
            failures: Vec::new(),
            stop_reason: None,
            resumed_runs: None,
            command: String::new(),
        };
        Self { target, empty_results, seeds, examples: Examples::default() }
    }

    pub(crate) fn kind(&self) -> ComponentKind {
        self.empty_results.kind()
    }

    fn plan<'p>(&'p self, exemptions: &'p Exemptions, context: &PartContext<'p>) -> SeedPlan<'p> {
        SeedPlan {
            seeds: &self.seeds,
            shard: context.options.shard,
            threads: context.options.threads,
            fail_fast: context.args.fail_fast,
            shrinks: !context.args.no_shrink,
            exemptions,
            is_out_of_time: None,
            stop_flag: context.stop_flag,
        }
    }

    fn print_plan(&self, time_limit: Option<Duration>) {
        let results = &self.empty_results;
        let amount = match time_limit {
            Some(limit) => format!("for up to {:.0}s", limit.as_secs_f64().max(1.0)),
            None => format!("with {}", pluralize(results.total_runs().wanted, "run")),
        };
        let profile = results.profile.as_ref().map(|profile| format!(", profile {profile}"));
        eprint(format_args!("Testing {} {amount}{}", results.details.label(), profile.unwrap_or_default()));
    }
}

/// The first `count` of `seeds`, or all of them if there are fewer.
pub(crate) fn first_seeds(seeds: SeedRange, count: u64) -> SeedRange {
    Shard::WHOLE.seed(seeds, count - 1).and_then(|last| seeds.up_to(last)).unwrap_or(seeds)
}

impl Part for ComponentPart<'_> {
    fn has_seeds(&self) -> bool {
        !self.seeds.is_empty()
    }

    fn register(&self, state: &mut CampaignState<'_>) {
        state.components.push((self.empty_results.clone(), CauseCounts::default()));
    }

    fn verify(&mut self, checkpoint: &TestReport, context: &PartContext<'_>) -> Result<(), String> {
        if let Some(results) = checkpoint.components().iter().find(|results| results.kind() == self.kind()) {
            self.examples =
                self.target.verify_checkpoint(&self.plan(&context.state.exemptions, context), results)?;
        }
        Ok(())
    }

    fn run(
        &mut self,
        time_limit: Option<Duration>,
        context: &mut PartContext<'_>,
        _: &mut NdjsonStream<'_>,
    ) -> bool {
        if self.has_seeds() && !context.global_args.quiet {
            self.print_plan(time_limit);
        }
        let (start_time, exemptions) = (Instant::now(), context.state.exemptions.clone());
        let (results, examples) =
            (context.state.component(self.kind()).0.clone(), std::mem::take(&mut self.examples));
        let is_out_of_time = time_limit.map(|limit| move || start_time.elapsed() >= limit);
        let plan = SeedPlan {
            is_out_of_time: is_out_of_time.as_ref().map(|is_over| is_over as _),
            ..self.plan(&exemptions, context)
        };
        let display = ProgressDisplay::new(ProgressKind::for_runs(
            results.total_runs().wanted.into(),
            context.global_args,
        ));
        let mut observer = ComponentObserver {
            target: self.target,
            context,
            display,
            start_time,
            time_limit,
            last_checkpoint: start_time,
        };
        self.target.run_seeds(&plan, results, examples, &mut observer);
        !context.state.component(self.kind()).0.failures.is_empty()
    }
}

/// Shows progress, and writes capsules and checkpoints while the seeds run.
struct ComponentObserver<'a, 'c> {
    target: &'a dyn Target,
    context: &'a mut PartContext<'c>,
    display: ProgressDisplay,
    start_time: Instant,
    time_limit: Option<Duration>,
    last_checkpoint: Instant,
}

impl RunListener for ComponentObserver<'_, '_> {
    fn on_progress(&mut self, runs: RunCounts) -> bool {
        let elapsed = self.start_time.elapsed();
        let share_of_time = self.time_limit.map_or(0.0, |limit| elapsed.div_duration_f64(limit));
        let share = share_of_time.max(runs.finished() as f64 / runs.wanted as f64);
        self.display.update(elapsed, (share * 1_000.0) as u64, || {
            let total = self.time_limit.is_none().then(|| format!(" of {}", format_number(runs.wanted)));
            format!(
                "{}{} runs, {} failed",
                format_number(runs.finished()),
                total.unwrap_or_default(),
                format_number(runs.failed)
            )
        });
        self.last_checkpoint.elapsed() >= CHECKPOINT_INTERVAL
    }

    fn on_checkpoint(&mut self, results: ComponentResults, causes: CauseCounts) {
        self.on_end(results, causes);
        self.context.state.write_checkpoint(false);
        self.last_checkpoint = Instant::now();
    }

    fn on_end(&mut self, results: ComponentResults, causes: CauseCounts) {
        *self.context.state.component(self.target.kind()) = (results, causes);
    }

    fn save_capsule(&self, capsule: &ComponentCapsule) -> Option<String> {
        // The driver has already reported it if the folder cannot be written.
        let result =
            self.context.files.store.as_ref()?.folder.save_capsule(&capsule.file_name(), &capsule.text);
        result.map_err(|error| eprint(format_args!("warning: cannot save the failing run: {error}"))).ok()
    }

    fn unpack(&self, capsule: &ComponentCapsule) -> Option<String> {
        unpack_or_warn(self.target, capsule, &self.context.args.folder.report_dir)
    }
}
