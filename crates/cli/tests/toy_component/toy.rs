//! A kind of component that the product does not know: an adder, whose broken build cannot add 7.
//!
//! Its command names a file that contains `broken` or `correct`. No checksum covers that file, as with a library.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::any::Any;
use std::fs;
use std::io::Write;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_check::exemptions::{Cause, Exemptions};
use whitewater_check::property::Property;
use whitewater_components::*;

pub(crate) static TOY: Descriptor = Descriptor {
    key: "toy",
    noun: "toy adder",
    commands: &["toy"],
    scenarios: &[ScenarioInfo { name: "toy/sums", about: "Adds three digits.", waits: false }],
    default_runs: 100,
    protocol: "",
    capsule_format: "whitewater/toy",
    run_format: "whitewater/toy-run",
    has_overlapping_failures: false,
    has_standalone_facts: true,
    parse_capsule: |text| {
        Ok(serde_json::from_str::<Sum>(text).map_err(|error| error.to_string())?.to_capsule())
    },
    parse_details: parse_details::<ToyDetails>,
    start,
};

const PROPERTY: Property = Property::StateMachineSafety;
const SYMPTOM: &str = "wrong sum";

#[derive(Clone, Debug, Serialize, Deserialize)]
struct ToyDetails {
    sums: u64,
}

impl Details for ToyDetails {
    fn kind(&self) -> ComponentKind {
        &TOY
    }

    fn name(&self) -> &str {
        "abacus"
    }

    fn settings(&self) -> Value {
        Value::Null
    }

    fn merge(&mut self, other: Box<dyn Any>) {
        self.sums += other.downcast::<Self>().unwrap().sums;
    }

    fn describe_evidence(&self) -> String {
        format!("{} sums", self.sums)
    }

    fn missing_evidence(&self, _: &ComponentResults) -> Option<String> {
        (self.sums < 2).then(|| "too few sums".to_owned())
    }
}

#[derive(Clone, Deserialize)]
struct Sum {
    seed: u64,
    digits: Vec<u64>,
}

impl Sum {
    fn of_seed(seed: u64) -> Self {
        Self { seed, digits: vec![1, (seed + 5) % 10, 2] }
    }

    fn to_capsule(&self) -> ComponentCapsule {
        let text = capsule_text(
            &TOY,
            &[("seed", self.seed.to_string()), ("digits", json!(self.digits).to_string())],
        );
        ComponentCapsule {
            kind: &TOY,
            component_name: "abacus".to_owned(),
            property: PROPERTY.name().to_owned(),
            symptom: SYMPTOM.to_owned(),
            step_count: self.digits.len(),
            is_setup_error: false,
            stable_text: text.clone(),
            text,
        }
    }
}

struct Toy<'a> {
    folder: PathBuf,
    is_broken: bool,
    stop_flag: &'a AtomicBool,
}

fn start<'a>(settings: &StartSettings<'a>) -> Result<Box<dyn Target + 'a>, ComponentError> {
    let command = settings.commands[0].as_ref().unwrap();
    let folder = command.working_dir.unwrap().to_owned();
    let is_broken = fs::read_to_string(folder.join(command.line).with_extension("txt")).unwrap() == "broken";
    Ok(Box::new(Toy { folder, is_broken, stop_flag: settings.stop_flag }))
}

impl Toy<'_> {
    fn causes(&self, sum: &Sum) -> Vec<Cause> {
        Vec::from_iter(
            (self.is_broken && sum.digits.contains(&7)).then(|| Cause::new(PROPERTY, "toy: wrong sum")),
        )
    }
}

impl Component for Toy<'_> {
    type Worker<'a>
        = ()
    where
        Self: 'a;
    type Example = Sum;
    type Capsule = Sum;

    fn details(&self) -> Box<dyn Details> {
        Box::new(ToyDetails { sums: 0 })
    }

    fn scenarios(&self, runs: u64) -> Vec<(ComponentScenario, u64)> {
        vec![(TOY.scenario(0), runs)]
    }

    fn worker(&self) {}

    /// Appends the seed to the file `seeds`, if that exists. A file `stop-SEED` interrupts the command once.
    fn run_seed(&self, (): &mut (), (_, seed): (ComponentScenario, u64), _: &Exemptions) -> RunOutcome<Sum> {
        if let Ok(mut log) = fs::File::options().append(true).open(self.folder.join("seeds")) {
            writeln!(log, "{seed}").unwrap();
        }
        self.stop_flag
            .fetch_or(fs::remove_file(self.folder.join(format!("stop-{seed}"))).is_ok(), Ordering::Relaxed);
        let example = Sum::of_seed(seed);
        let failure =
            RunFailure { causes: self.causes(&example), group: SYMPTOM.to_owned(), rank: 0, example };
        RunOutcome {
            details: Box::new(ToyDetails { sums: 1 }),
            failures: Vec::from_iter((!failure.causes.is_empty()).then_some(failure)),
            is_skipped: false,
            aborted: None,
            has_hung: false,
            has_lost_process: false,
            fails_for_any_seed: false,
        }
    }

    fn shrink(&self, (): &mut (), sum: &mut Sum, _: &Exemptions, _: &AtomicBool) {
        sum.digits.retain(|digit| *digit == 7);
    }

    fn capsule(&self, sum: &Sum) -> ComponentCapsule {
        sum.to_capsule()
    }

    fn explain(&self, (): &mut (), sum: &Sum) -> ComponentFailure {
        let why = sum.digits.iter().map(|digit| format!("adds {digit}")).collect();
        let explanation = ComponentExplanation {
            heading: "the sum is wrong".to_owned(),
            cause: None,
            remedy: None,
            why,
            facts: vec!["```".to_owned()],
        };
        ComponentFailure {
            symptom: SYMPTOM.to_owned(),
            property: PROPERTY.name().to_owned(),
            runs: 1,
            scenario: TOY.scenario(0),
            seed: sum.seed,
            steps: sum.digits.len(),
            shrunk_from: (sum.digits.len() < 3).then_some(3),
            reproduces: true,
            capsule: None,
            needs_seed: false,
            rank: 0,
            model: None,
            trace: Vec::new(),
            crashed_folder: None,
            explanation,
        }
    }

    fn check(&self) -> Result<String, ComponentError> {
        Ok("  ok   toy adder abacus\n".to_owned())
    }

    fn replay(&self, input: &RunInput<Sum>, options: ReplayOptions<'_>) -> Result<Replay, ComponentError> {
        let mut sum = match input {
            RunInput::Seed(_, seed) => Sum::of_seed(*seed),
            RunInput::Capsule(sum) => sum.clone(),
        };
        if options.shrinks {
            self.shrink(&mut (), &mut sum, &Exemptions::default(), options.stop_flag);
        }
        let failure =
            (!self.causes(&sum).is_empty()).then(|| (self.explain(&mut (), &sum), sum.to_capsule()));
        Ok(Replay { failure, is_warning: false, attempts: 1, trace: Vec::new(), saved_calls: None })
    }

    fn retest(&self, (): &mut (), sum: &Sum, exemptions: &Exemptions) -> Retest<Sum> {
        let causes = self.causes(sum);
        let verdict = match causes.first() {
            None => RetestVerdict::Passed("the sum is right".to_owned()),
            Some(cause) if exemptions.is_known(cause) => RetestVerdict::Known,
            Some(_) => RetestVerdict::Failed(sum.clone()),
        };
        Retest { verdict, runs: 1, causes }
    }
}
