//! Finds out, with further runs, whether a failure is due to something that the user can assume or declare.

use crate::jobs::batch::Batch;
use crate::kit_choices::{KIT_CHOICES, with_options};
use crate::why::run_and_explain_plan;
use std::cell::Cell;
use std::ops::ControlFlow;
use std::rc::Rc;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{CrashMode, EXTERNAL_SYSTEM, MEMBERS_OPTION, Plan, SystemConfig};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::replica::Limitation;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::scene::ClusterState;
use whitewater_sim::verdict::Outcome;

/// Clients write to a healthy cluster, and then a power failure restarts n1.
const RESTART_TRIAL: &str = r#"{
    "version": 1, "name": "trial", "about": "A trial.", "nodes": 3, "run_for": "1500ms",
    "clients": [{ "count": 1, "every": "100ms" }], "disk": { "crash_leaves": "nothing" },
    "timeline": [{ "at": "1400ms", "do": { "crash": { "node": "n1" } }, "for": "10ms" }]
}"#;

/// The smallest cluster that tolerates a failure.
const USUAL_NODES: u8 = 3;

/// What further runs have shown about a command's failures.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Advice {
    /// Every failure needs reordered writes, and passes without them.
    pub ordered_writes: bool,
    /// A node restarts without its term and its log.
    pub no_persistence: bool,
    /// The size of a failing cluster in which the system fails even without faults, and the next size at which it passes.
    pub too_few_nodes: Option<(u8, u8)>,
    /// An even size at which the system fails even without faults, although it passes with one voter more or fewer.
    pub bad_even_size: Option<u8>,
    /// A Raft in a kit fails at the usual size even without faults, as it does if its test inspects it wrongly.
    pub suspects_inspection: bool,
    /// Whether the system makes its declarations in `hello`, and not in Rust.
    pub is_for_program: bool,
}

/// Examines failed runs, each given by its batch and its seed.
#[must_use]
pub fn advise(failures: &[(&Batch<'_>, u64)], settings: &Settings) -> Advice {
    let ordered_writes = !failures.is_empty()
        && failures.iter().all(|(batch, seed)| {
            passes_with_ordered_writes(batch.new_runner().as_mut(), batch.plan(*seed), settings)
        });
    let plans = failures.iter().map(|(batch, seed)| (batch, batch.plan(*seed)));
    // A planted bug is no unfinished Raft.
    let smallest = plans.filter(|(_, plan)| plan.system.bug.is_none()).min_by_key(|(_, plan)| voters(plan));
    let Some((batch, plan)) = smallest else { return Advice { ordered_writes, ..Advice::default() } };
    let mut runner = batch.new_runner();
    let limitations = runner.limitations();
    let size = voters(&plan);
    let usual_size = Limitation::min_nodes(limitations).max(USUAL_NODES) | 1;
    let mut passes_calmly = |nodes| passes_without_faults(runner.as_mut(), &plan.system, nodes, false);
    // Two voters may just be too few, so a larger even size must fail too.
    let even_size = size.max(usual_size + 1);
    let has_bad_majority = size.is_multiple_of(2)
        && !passes_calmly(size)
        && !passes_calmly(even_size)
        && passes_calmly(even_size - 1);
    let suspects_inspection = limitations.contains(&Limitation::Kit) && !passes_calmly(usual_size);
    let mut passes_with = |nodes| passes_without_faults(runner.as_mut(), &plan.system, nodes, true);
    let is_too_small = size < USUAL_NODES && !has_bad_majority && !passes_with(size);
    let min_size = (size + 1..=USUAL_NODES).find(|nodes| is_too_small && passes_with(*nodes));
    Advice {
        ordered_writes,
        bad_even_size: has_bad_majority.then_some(even_size),
        suspects_inspection,
        too_few_nodes: min_size.map(|min| (size, min)),
        no_persistence: restarts_empty(runner.as_mut(), &plan.system),
        is_for_program: plan.system.name == EXTERNAL_SYSTEM,
    }
}

/// The recovery check finds a cluster that commits nothing, but it also crashes a node of a cluster that can spare one.
fn passes_without_faults(
    runner: &mut dyn Runner,
    system: &SystemConfig,
    nodes: u8,
    checks_recovery: bool,
) -> bool {
    let mut trial = Plan { timeline: Vec::new(), settles: checks_recovery, ..restart_trial(system, nodes) };
    // A kit's choices are faults too.
    for choice in
        KIT_CHOICES.iter().filter(|choice| choice.effect.is_some() && system.name == EXTERNAL_SYSTEM)
    {
        let calmer = with_options(&trial, [choice.name], 0);
        if runner.refusal(&calmer).is_none() {
            trial = calmer;
        }
    }
    runner.run(trial, &Settings::default()).is_ok_and(|verdict| verdict.outcome() == Outcome::Held)
}

fn voters(plan: &Plan) -> u8 {
    let members = plan.system.options.get(MEMBERS_OPTION).filter(|count| **count > 0);
    members.map_or(plan.nodes, |count| *count as u8)
}

fn restart_trial(system: &SystemConfig, nodes: u8) -> Plan {
    let plan = Scenario::parse("trial", RESTART_TRIAL).expect("the trial is valid").plan(1);
    let mut system = system.clone();
    // The trial may lack the node that such an option is for, and would then be refused.
    system.options.retain(|name, _| !name.contains('.'));
    system
        .options
        .entry(MEMBERS_OPTION.to_owned())
        .and_modify(|count| *count = (*count).min(1) * u64::from(nodes));
    Plan { system, nodes, ..plan }
}

/// Returns true if a node that has committed entries restarts in term 0 with an empty log.
fn restarts_empty(runner: &mut dyn Runner, system: &SystemConfig) -> bool {
    let is_empty = Rc::new(Cell::new(false));
    let result = Rc::clone(&is_empty);
    let mut has_committed = false;
    let observer = move |cluster: &dyn ClusterState| {
        let (process, state) = (cluster.server(NodeId(0)), cluster.look(NodeId(0)));
        // The state of a node is not visible until its first step has ended.
        if process.life < 2 || process.blocked {
            has_committed |= state.commit_index > 0;
            return ControlFlow::Continue(());
        }
        is_empty.set(has_committed && process.up && state.term == 0 && state.last_index == 0);
        ControlFlow::Break(())
    };
    let plan = restart_trial(system, Limitation::min_nodes(runner.limitations()).max(USUAL_NODES));
    // A system that declares no persistence refuses the trial.
    runner.watched(plan, &Settings { checks: false, ..Settings::default() }, Box::new(observer)).is_ok()
        && result.get()
}

/// Returns true if the plan fails because of reordered writes, and passes on disks that keep their order.
fn passes_with_ordered_writes(runner: &mut dyn Runner, mut plan: Plan, settings: &Settings) -> bool {
    if plan.disk.crash_leaves != CrashMode::Any {
        return false;
    }
    let Ok((verdict, explanation)) = run_and_explain_plan(runner, plan.clone(), settings) else {
        return false;
    };
    // Another disk changes the whole run from its first crash on, so most failures would vanish by chance. A crash
    // that can have reordered writes must be among the causes.
    let has_reordering_crash = verdict.trace.iter().any(|record| {
        matches!(record.event(), TraceEvent::Crashed { survived: 1.., lost: 1.. })
            && explanation.lines.iter().any(|line| (line.at.node, line.at.time) == (record.node, record.time))
    });
    plan.disk.crash_leaves = CrashMode::Some;
    has_reordering_crash
        && runner
            .run(plan.without_expectations(), settings)
            .is_ok_and(|replay| replay.outcome() == Outcome::Held)
}
