//! Generates scenario files that combine all features, and judges each run with oracles that share no code with the simulator.
//!
//! `SCENARIOS=50000` sets how many files are tried, and `FIRST_SCENARIO` the number of the first. A number always gives the
//! same file. A failure counts the findings of each kind, and prints shrunk files for `whitewater run`.

#![expect(clippy::wildcard_enum_match_arm, reason = "each oracle reads few kinds of actions and records")]

/// Returns a `Finding` of this kind unless the condition is true.
macro_rules! require {
    ($condition:expr, $kind:expr, $($details:tt)+) => {
        if !$condition {
            return Err(crate::Finding { kind: $kind.to_string(), details: format!($($details)+) });
        }
    };
}

mod actions;
mod coverage;
mod excuses;
mod expectations;
mod faults;
mod generator;
mod idle_actions;
mod measures;
mod messages;
mod model;
mod names;
mod outcomes;
mod properties;
#[path = "../simulations/measures/reference.rs"]
mod reference;
mod run;
mod safety;
mod sample;
mod spellings;

use crate::generator::scenario_files;
use crate::run::Run;
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::{Config, RngSeed, TestRunner};
use serde_json::Value;
use std::collections::BTreeMap;
use std::panic::catch_unwind;
use std::sync::{Arc, Mutex, OnceLock};

const SAMPLE_SIZE: u64 = 300;
const EXAMPLES_PER_KIND: usize = 2;

struct Finding {
    kind: String,
    details: String,
}

fn generate(number: u64) -> impl ValueTree<Value = Value> {
    let mut runner = TestRunner::new(Config { rng_seed: RngSeed::Fixed(number), ..Config::default() });
    scenario_files(0).new_tree(&mut runner).expect("no file is rejected")
}

/// Writing a file takes longer than running it, so the tests share each one. Its text is far smaller than its `Value`.
fn file_of(number: u64) -> Value {
    static TEXTS: Mutex<BTreeMap<u64, Arc<OnceLock<String>>>> = Mutex::new(BTreeMap::new());
    let text = Arc::clone(TEXTS.lock().expect("a lookup does not panic").entry(number).or_default());
    text.get_or_init(|| generate(number).current().to_string()).parse().expect("the text is JSON")
}

fn judge(file: &Value) -> Vec<Finding> {
    let oracles = [
        properties::check,
        actions::check,
        idle_actions::check,
        outcomes::check,
        faults::check,
        measures::check,
        messages::check_triggers,
        messages::check_waiting_deliveries,
        messages::check_client_filters,
        names::check,
        names::check_deadlines,
    ];
    let findings = catch_unwind(|| {
        let run = Run::of(file);
        Vec::from_iter(oracles.iter().filter_map(|check| check(&run).err()))
    });
    findings.unwrap_or_else(|_| vec![Finding { kind: "panic".to_owned(), details: "see above".to_owned() }])
}

/// Describes the smallest file that still has a finding of this kind.
fn shrink(number: u64, kind: &str) -> String {
    let (mut tree, mut smallest) = (generate(number), (Value::Null, String::new()));
    loop {
        let file = tree.current();
        // Removing a part that was not accepted changes nothing, and a run can be long.
        if file != smallest.0
            && let Some(finding) = judge(&file).into_iter().find(|finding| finding.kind == kind)
        {
            smallest = (file.clone(), finding.details);
        }
        let has_another = if file == smallest.0 { tree.simplify() } else { tree.complicate() };
        if !has_another {
            return format!("  scenario {number}: {}\n  {}\n", smallest.1, smallest.0);
        }
    }
}

#[test]
#[expect(clippy::print_stdout, reason = "a long run shows each finding at once, before any is shrunk")]
fn generated_scenarios_do_what_they_say() {
    let results = sample::judge_all(SAMPLE_SIZE, |number| {
        let file = file_of(number);
        let kinds = judge(&file).into_iter().map(|finding| finding.kind);
        Vec::from_iter(kinds.inspect(|kind| println!("scenario {number}: {kind}: {file}")))
    });
    let mut numbers_by_kind = BTreeMap::<_, Vec<_>>::new();
    for (number, kinds) in results {
        for kind in kinds {
            numbers_by_kind.entry(kind).or_default().push(number);
        }
    }
    let mut report = String::new();
    for (kind, numbers) in numbers_by_kind {
        report += &format!("{kind}: {} scenarios\n", numbers.len());
        report.extend(numbers.iter().take(EXAMPLES_PER_KIND).map(|number| shrink(*number, &kind)));
    }
    assert!(report.is_empty(), "\n{report}");
}
