//! Rules that a system does not promise.

use crate::{Probe, Probing, plan};
use whitewater_check::property::Property;
use whitewater_scenario::plan::{Expect, SystemConfig};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, StartState, System, Unsupported};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::verdict::Verdict;

/// n1 holds its first entry for committed, although no other node has it.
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

/// Probes of a system that waives one property: an outcome or an early one.
struct Waiving<const OUTCOME: bool>(Probing);

impl<const OUTCOME: bool> System for Waiving<OUTCOME> {
    type Replica = Probe;

    fn configure(choice: &SystemConfig) -> Result<Self, Unsupported> {
        Probing::configure(choice).map(Self)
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
fn a_violation_of_a_waived_property_is_no_finding_and_changes_nothing_else() {
    let found = |verdict: &Verdict| verdict.found().map(|found| found.property).collect::<Vec<_>>();
    let (strict, waiving) = (run::<Probing>(&[]).unwrap(), run::<Waiving<false>>(&[]).unwrap());
    assert_eq!((found(&strict), found(&waiving)), (vec![Property::CommitDurability], vec![]));
    let unseen = |verdict: &Verdict| verdict.not_observed.contains(&Property::CommitDurability);
    assert_eq!((unseen(&strict), unseen(&waiving)), (false, true), "it did not hold either");
    assert_eq!((strict.digest, strict.steps), (waiving.digest, waiving.steps));
}

#[test]
fn an_expected_violation_of_a_waived_property_does_not_come() {
    let expect = [Expect::Violates(Property::CommitDurability)];
    let result = |verdict: Verdict| (verdict.expected[0].held, verdict.expected[0].measured.clone());
    assert_eq!(result(run::<Probing>(&expect).unwrap()), (true, "commit_durability".to_owned()));
    assert_eq!(result(run::<Waiving<false>>(&expect).unwrap()), (false, "the system waives it".to_owned()));
}

#[test]
fn a_system_that_waives_an_outcome_is_refused() {
    let refused = "probe waives `state_machine_safety`: only protocol invariants can be waived; remove it \
                   from `System::waives`";
    assert_eq!(run::<Waiving<true>>(&[]).unwrap_err().to_string(), refused);
    let refusal = Simulation::<Waiving<true>>::new().refusal(&plan(commits_alone, &[]));
    assert_eq!(refusal, Some(Unsupported(refused.to_owned())));
}
