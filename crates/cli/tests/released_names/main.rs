//! A program written against commit 5fab25a7. It must keep compiling without a change and without a warning.
//!
//! The API check compares declarations. This program uses the old names in the ways that an alias can break: glob
//! imports of variants, tuple constructors, struct literals, method calls and trait implementations.

#![deny(warnings)]
#![expect(clippy::disallowed_methods, reason = "tests compare the commands with plain runs")]

mod traits;

use std::ops::ControlFlow;
use std::sync::atomic::AtomicBool;
use traits::Forward;
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::run::{How, News, run};
use whitewater_campaign::seeds::SeedRange;
use whitewater_report::page::Page;
use whitewater_report::words::tame;
use whitewater_sim::plan::{Act, Target};
use whitewater_sim::run::{Pulse, Settings};
use whitewater_sim::scenario::Scenario;
use whitewater_sim::scene::{Scene, Spectator};
use whitewater_sim::verdict::Measured;
use whitewater_systems::{BROKEN, Listed, SYSTEMS};

const SCENARIO: &str = r#"{ "version": 1, "name": "a", "about": "A test.", "nodes": 3, "run_for": "1s" }"#;

#[test]
fn variants_of_released_enums_can_be_imported_with_a_glob() {
    use whitewater_sim::explore::Grain::*;
    use whitewater_sim::plan::Act::*;
    use whitewater_systems::bugs::Hunt::*;
    let crash: Act = Crash(Target::Leader);
    assert_eq!((crash.target(), Heal.target()), (Some(Target::Leader), None));
    assert_eq!((Small.name(), Events == Changes), ("small", false));
}

#[test]
fn released_structs_can_be_constructed() {
    use whitewater_sim::culprit::Blame;
    use whitewater_sim::scenario::duration::Shown;
    let Blame(text) = Blame(Shown(1_000_000).to_string());
    let result = Measured { what: "a".to_owned(), measured: text, held: true, over_seeds: false };
    assert_eq!(result.measured, "1ms");
    let system = Listed { name: "mine", ..SYSTEMS[0] };
    assert!(BROKEN.iter().all(|other| other.name != system.name));
}

#[test]
fn released_methods_and_functions_can_be_called() {
    let pulse = Pulse::default();
    assert!(!pulse.is_left());
    pulse.leave();
    assert!(pulse.is_left());
    assert_eq!(Page::new().plain(tame("a\x1bb")).to_string(), "a\u{fffd}b");
}

#[test]
fn a_campaign_runs_with_released_options_and_events() {
    let scenario = Scenario::parse("a.json", SCENARIO).expect("the scenario is valid");
    let (overrides, seeds) = (Overrides::default(), SeedRange::one(1));
    let batch = Batch { scenario: &scenario, overrides: &overrides, runner: SYSTEMS[0].runner, seeds };
    let how = How { settings: Settings::default(), tells_why: false, threads: 1, twice: true };
    let mut passed = 0;
    run(&[batch], &how, &AtomicBool::new(false), &mut |news| {
        if let News::Leg(_, summary) = news {
            passed += summary.held;
        }
    });
    assert_eq!(passed, 1);
}

#[test]
fn an_implementation_of_a_released_trait_is_called() {
    struct Stops;
    impl Spectator for Stops {
        fn sees(&mut self, scene: &dyn Scene) -> ControlFlow<()> {
            if scene.step() < 5 { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        }
    }
    let plan = Scenario::parse("a.json", SCENARIO).expect("the scenario is valid").plan(1);
    let verdict = (SYSTEMS[0].runner)().watched(plan, &Settings::default(), Box::new(Forward(Stops)));
    assert_eq!(verdict.expect("the plan is supported").steps, 5);
}
