//! Checks that a state machine's program follows the protocol.

use crate::kind::component::{Component, ComponentError};
use crate::machine::explain::explain;
use crate::machine::target::MachineTarget;
use whitewater_campaign::printable;
use whitewater_machine::internal::{CallKind, ScriptKind, Symptom, Verdict};

/// Enough seeds to make every kind of call.
const SEED_COUNT: u64 = 10;

/// Runs a few seeds, and returns the line that reports success. Bugs of the machine are left to `test`.
pub(super) fn check_machine(target: &MachineTarget) -> Result<String, ComponentError> {
    let mut worker = target.worker();
    for seed in 1..=SEED_COUNT {
        let outcome = worker.run_seed(ScriptKind::Replicas, seed);
        if let Verdict::Aborted(reason) = outcome.verdict {
            return Err(ComponentError::usage(reason));
        }
        let Some(failure) = outcome.failure() else { continue };
        let has_no_valid_response = matches!(failure.symptom, Symptom::Protocol(_) | Symptom::Hang(_));
        if has_no_valid_response || failure.call == CallKind::Generate {
            let explanation = explain(&outcome, failure, None);
            let message = format!("state machine: {}\n{}", explanation.heading, explanation.facts.join("\n"));
            return Err(ComponentError::usage(message)
                .with_help("`whitewater schema machine` describes the protocol"));
        }
    }
    // Unknown fields in `hello` are ignored, so a misspelt declaration shows only by its absence here.
    let declarations = serde_json::json!(target.declarations());
    let declared = declarations.as_object().into_iter().flatten().filter(|(_, value)| **value == true);
    let names = Vec::from_iter(declared.map(|(name, _)| name.as_str()));
    let names = if names.is_empty() { "nothing".to_owned() } else { names.join(", ") };
    Ok(format!(
        "  ok   state machine {} follows the protocol, and declares {names}\n",
        printable(&target.declarations().name)
    ))
}
