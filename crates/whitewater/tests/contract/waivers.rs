//! Tests of `System::waives`, with which a system opts out of the checks for some protocol invariants.

use crate::{ScriptedNode, ScriptedSystem, script_plan};
use whitewater_check::property::Property;
use whitewater_scenario::plan::{Claim, SystemConfig};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, StartState, System, Unsupported};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::verdict::Verdict;

/// n1 treats its first log entry as committed, although no other node has stored the entry.
#[inline(never)]
pub(super) fn commits_without_quorum(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if event.is_none() && node.id.0 == 0 {
        node.append_entry(effects);
        effects.sync();
        effects.apply(1, None);
        node.last_applied = 1;
    }
}

/// A `ScriptedSystem` that opts out of one check: a safety property if `WAIVES_SAFETY` is true, and otherwise a
/// protocol invariant.
struct WaivingSystem<const WAIVES_SAFETY: bool>(ScriptedSystem);

impl<const WAIVES_SAFETY: bool> System for WaivingSystem<WAIVES_SAFETY> {
    type Replica = ScriptedNode;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        ScriptedSystem::configure(config).map(Self)
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, ScriptedNode>) -> ScriptedNode {
        self.0.start(start_state, effects)
    }

    fn waives() -> &'static [Property] {
        if WAIVES_SAFETY { &[Property::StateMachineSafety] } else { &[Property::CommitDurability] }
    }
}

fn run_unreplicated_commit<S: System>(expectations: &[Claim]) -> Result<Verdict, Unsupported> {
    let mut plan = script_plan(commits_without_quorum, &[]);
    plan.expect = expectations.to_vec();
    Simulation::<S>::new().run(plan, &Settings::default())
}

#[test]
fn waiving_an_invariant_only_suppresses_its_violations() {
    let violated_properties =
        |verdict: &Verdict| verdict.violations().map(|violation| violation.property).collect::<Vec<_>>();
    let (run_without_waiver, run_with_waiver) = (
        run_unreplicated_commit::<ScriptedSystem>(&[]).unwrap(),
        run_unreplicated_commit::<WaivingSystem<false>>(&[]).unwrap(),
    );
    assert_eq!(
        (violated_properties(&run_without_waiver), violated_properties(&run_with_waiver)),
        (vec![Property::CommitDurability], vec![])
    );
    let was_check_skipped = |verdict: &Verdict| verdict.not_observed.contains(&Property::CommitDurability);
    assert_eq!(
        (was_check_skipped(&run_without_waiver), was_check_skipped(&run_with_waiver)),
        (false, true),
        "it did not hold either"
    );
    assert_eq!(
        (run_without_waiver.digest, run_without_waiver.steps),
        (run_with_waiver.digest, run_with_waiver.steps)
    );
}

#[test]
fn scenario_fails_if_it_expects_a_violation_of_a_waived_invariant() {
    let expectations = [Claim::Violates(Property::CommitDurability)];
    let expectation_result =
        |verdict: Verdict| (verdict.expected[0].held, verdict.expected[0].measured.clone());
    assert_eq!(
        expectation_result(run_unreplicated_commit::<ScriptedSystem>(&expectations).unwrap()),
        (true, "commit_durability".to_owned())
    );
    assert_eq!(
        expectation_result(run_unreplicated_commit::<WaivingSystem<false>>(&expectations).unwrap()),
        (false, "the system waives it".to_owned())
    );
}

#[test]
fn system_that_waives_a_safety_property_is_rejected() {
    let expected_error = "probe waives `state_machine_safety`: only protocol invariants can be waived; remove it \
                   from `System::waives`";
    assert_eq!(run_unreplicated_commit::<WaivingSystem<true>>(&[]).unwrap_err().to_string(), expected_error);
    let rejection =
        Simulation::<WaivingSystem<true>>::new().refusal(&script_plan(commits_without_quorum, &[]));
    assert_eq!(rejection, Some(Unsupported(expected_error.to_owned())));
}
