//! Leaders that promise to step down when they hear no majority.

use crate::{MS, N1, Probe, Probing, plan};
use whitewater_check::finding::Finding;
use whitewater_check::observe::Role;
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{Act, Direction};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::verdict::Verdict;

/// What n1 promises, in milliseconds. In case 0 it promises nothing and never steps down.
const PROMISE: u64 = 110;

/// In these cases n1 never steps down. In the second one it also syncs every 20 ms.
const NEVER: u64 = 1_000;
const NEVER_AND_SYNCS: u64 = 1_001;

/// n1 leads, and n2 sends it a message every 20 ms. n1 looks at its clock every 20 ms, and steps down if it has heard
/// nothing for as many milliseconds as its case says.
#[inline(never)]
pub(super) fn leads_for_a_while(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    match (probe.node.0, event) {
        (0, None) => {
            (probe.role, probe.heard) = (Role::Leader, effects.clock());
            probe.promise = (probe.case > 0).then_some(PROMISE * MS);
            effects.set_interval_timer(20 * MS);
        }
        (0, Some(Event::Message { .. })) => probe.heard = effects.clock(),
        (0, Some(Event::Timer(_))) => {
            if probe.promise.is_some() && effects.clock() - probe.heard >= probe.case * MS {
                probe.role = Role::Follower;
            }
            if probe.case == NEVER_AND_SYNCS {
                probe.append(effects);
                effects.sync();
            }
            effects.set_interval_timer(20 * MS);
        }
        (1, None | Some(Event::Timer(_))) => {
            effects.send(NodeId(0), &0);
            effects.set_interval_timer(20 * MS);
        }
        _ => {}
    }
}

/// n1 hears from n2 for the last time after 50 ms. `acts` happen after that.
fn run(case: u64, acts: &[(u64, Act)]) -> Verdict {
    let cut = (55, Act::Isolate(N1, Direction::Both), None);
    let acts = acts.iter().map(|(time, act)| (*time, act.clone(), None));
    let mut plan = plan(leads_for_a_while, &[cut].into_iter().chain(acts).collect::<Vec<_>>());
    plan.system.options.insert("case".to_owned(), case);
    plan.clients.clear();
    Simulation::<Probing>::new().run(plan, &Settings::default()).expect("a probe has what is asked for")
}

fn found(verdict: &Verdict) -> Option<&Finding> {
    verdict.found_of(Property::StepsDownInTime)
}

/// When the promise was found broken, in milliseconds.
fn broken_at(case: u64, acts: &[(u64, Act)]) -> Option<u64> {
    found(&run(case, acts)).map(|finding| finding.at.time / MS)
}

#[test]
fn a_leader_that_leads_on_without_a_majority_breaks_its_promise() {
    let verdict = run(NEVER, &[]);
    let finding = found(&verdict).expect("it never steps down");
    let facts: Vec<_> = finding.facts.iter().map(|fact| (fact.at.time / MS, fact.text.as_str())).collect();
    assert_eq!(
        facts,
        [
            (50, "n1, leader of term 1, last heard from n2"),
            (
                180,
                "n1 is still leader of term 1 after 130ms without hearing from a quorum (heard from none of \
                 the voters it needs); its CheckQuorum limit is 110ms"
            )
        ]
    );
    let early = verdict.early.iter().find(|early| early.finding.property == Property::StepsDownInTime);
    assert_eq!(early.map(|early| early.count), Some(1), "once for each reign");
}

#[test]
fn a_leader_may_use_all_the_time_that_it_has_promised() {
    let verdict = run(PROMISE, &[]);
    assert_eq!(found(&verdict), None);
    assert!(!verdict.not_observed.contains(&Property::StepsDownInTime));
}

#[test]
fn a_leader_without_a_promise_is_not_judged() {
    let verdict = run(0, &[]);
    assert_eq!(found(&verdict), None);
    assert!(verdict.not_observed.contains(&Property::StepsDownInTime));
}

#[test]
fn time_in_which_the_process_cannot_act_does_not_count() {
    assert_eq!(broken_at(NEVER, &[(65, Act::Pause(N1)), (195, Act::Resume(N1))]), Some(315));
    // Of every 25 ms, 5 are waits for the disk.
    assert_eq!(broken_at(NEVER_AND_SYNCS, &[]), Some(200));
}

#[test]
fn a_leader_whose_clock_changes_its_rate_is_not_judged() {
    assert_eq!(broken_at(NEVER, &[(65, Act::Drift(N1, 2_000_000))]), None);
}
