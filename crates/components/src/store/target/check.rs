//! Checks that a log store's program follows the protocol, and that the recorder can observe it.

use crate::kind::component::{Component, ComponentError};
use crate::store::target::StoreTarget;
use whitewater_campaign::printable;
use whitewater_store::internal::{Declarations, diagnose, explain, run_without_faults};

/// Enough seeds to make every kind of request.
const SEED_COUNT: u64 = 5;

/// Runs a few workloads without a crash, and returns the line that reports success.
pub(super) fn check_store(target: &StoreTarget<'_>) -> Result<String, ComponentError> {
    let mut host = target.worker();
    for seed in 1..=SEED_COUNT {
        let outcome = run_without_faults(&mut host, seed);
        if let Some(reason) = outcome.aborted {
            return Err(ComponentError::usage(format!("log store: {reason}")));
        }
        if let Some(failure) = outcome.failures.first() {
            let explanation = explain(failure, false, diagnose(&mut host, failure, false));
            let cause = explanation.cause.map(|cause| format!("Likely cause: {cause}."));
            let lines =
                cause.iter().chain(&explanation.remedy).chain(&explanation.why).chain(&explanation.facts);
            let lines = Vec::from_iter(lines.map(|line| printable(line)));
            let message = format!("the log store fails without any fault:\n  {}", lines.join("\n  "));
            return Err(
                ComponentError::usage(message).with_help("`whitewater schema store` describes the protocol")
            );
        }
    }
    // Unknown fields in `hello` are ignored, so a misspelt declaration shows only by its absence here.
    let Declarations { name, parts, atomic, detects_corruption, retries, reads, discards_conflicts, .. } =
        target.declarations();
    let parts = parts.iter().map(|part| format!("{part:?}").to_lowercase());
    let flags = [
        ("atomic", atomic),
        ("detects_corruption", detects_corruption),
        ("retries", retries),
        ("reads", reads),
        ("discards_conflicts", discards_conflicts),
        ("compacts_after_open", &(target.declarations().compacts_after_open == Some(true))),
        ("late_compactions", &(target.declarations().late_compactions == Some(true))),
    ];
    let names = Vec::from_iter(
        parts.chain(flags.into_iter().filter(|(_, is_set)| **is_set).map(|(name, _)| name.to_owned())),
    );
    Ok(format!(
        "  ok   {} follows the protocol, and declares {}\n",
        format!("log store {}", printable(name)).trim_end(),
        names.join(", ")
    ))
}
