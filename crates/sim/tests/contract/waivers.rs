//! Properties that a system waives.

use crate::{Probe, ProbeSystem, plan};
use whitewater_check::property::Property;
use whitewater_scenario::plan::{Expect, SystemConfig};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, StartState, System, Unsupported};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::verdict::Verdict;

/// n1 treats its first entry as committed, although no other node has it.
#[inline(never)]
pub(super) fn commits_alone(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    if event.is_none() && probe.node.0 == 0 {
        probe.append(effects);
        effects.sync();
        effects.apply(1, None);
        probe.last_applied = 1;
    }
}

/// A probe system that waives one property: a safety property if `OUTCOME`, else a protocol invariant.
struct WaivingSystem<const OUTCOME: bool>(ProbeSystem);

impl<const OUTCOME: bool> System for WaivingSystem<OUTCOME> {
    type Replica = Probe;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        ProbeSystem::configure(config).map(Self)
    }

    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, Probe>) -> Probe {
        self.0.start(boot, effects)
    }

    fn waives() -> &'static [Property] {
        if OUTCOME { &[Property::StateMachineSafety] } else { &[Property::CommitDurability] }
    }
}

fn run<S: System>(expect: &[Expect]) -> Result<Verdict, Unsupported> {
    let mut plan = plan(commits_alone, &[]);
    plan.expect = expect.to_vec();
    Simulation::<S>::new().run(plan, &Settings::default())
}

#[test]
fn waived_property_is_not_reported_and_the_run_is_unchanged() {
    let violated =
        |verdict: &Verdict| verdict.violations().map(|violated| violated.property).collect::<Vec<_>>();
    let (strict, waiving) = (run::<ProbeSystem>(&[]).unwrap(), run::<WaivingSystem<false>>(&[]).unwrap());
    assert_eq!((violated(&strict), violated(&waiving)), (vec![Property::CommitDurability], vec![]));
    let is_unchecked = |verdict: &Verdict| verdict.not_observed.contains(&Property::CommitDurability);
    assert_eq!((is_unchecked(&strict), is_unchecked(&waiving)), (false, true), "it did not hold either");
    assert_eq!((strict.digest, strict.steps), (waiving.digest, waiving.steps));
}

#[test]
fn expecting_a_violation_of_a_waived_property_is_unmet() {
    let expect = [Expect::Violates(Property::CommitDurability)];
    let result = |verdict: Verdict| (verdict.expected[0].held, verdict.expected[0].measured.clone());
    assert_eq!(result(run::<ProbeSystem>(&expect).unwrap()), (true, "commit_durability".to_owned()));
    assert_eq!(
        result(run::<WaivingSystem<false>>(&expect).unwrap()),
        (false, "the system waives it".to_owned())
    );
}

#[test]
fn system_that_waives_a_safety_property_is_rejected() {
    let expected_error = "probe waives `state_machine_safety`: only protocol invariants can be waived; remove it \
                   from `System::waives`";
    assert_eq!(run::<WaivingSystem<true>>(&[]).unwrap_err().to_string(), expected_error);
    let refusal = Simulation::<WaivingSystem<true>>::new().refusal(&plan(commits_alone, &[]));
    assert_eq!(refusal, Some(Unsupported(expected_error.to_owned())));
}
