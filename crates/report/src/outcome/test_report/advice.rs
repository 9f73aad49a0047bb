//! The notes that suggest an assumption or a declaration.

use crate::format::pluralize;
use whitewater_campaign::Advice;

pub(super) fn advice_notes(advice: Advice) -> Vec<String> {
    let mut notes = Vec::new();
    if advice.ordered_writes {
        notes.push(
            "the failure needs a crash that keeps only some unsynced writes, and its run passes if disks keep their \
             order; if your storage does, set `ordered_writes = true` under [assume] in whitewater.toml"
                .to_owned(),
        );
    }
    if advice.no_persistence {
        let declaration = if advice.is_for_program {
            "`no_persistence` (in Go, `NoPersistence`)"
        } else {
            "`Limitation::NoPersistence`"
        };
        notes.push(format!(
            "in a further run, a node forgot its term and its whole log at a restart; if this Raft has no persistence \
             yet, declare {declaration}"
        ));
    }
    if let Some((nodes, min)) = advice.too_few_nodes {
        let declaration = if advice.is_for_program {
            format!("a `min_nodes` of {min} (in Go, `MinNodes`)")
        } else {
            format!("`Limitation::MinNodes({min})`")
        };
        notes.push(format!(
            "a failing run has a cluster of {}, and this Raft fails at that size even without faults; if it need not \
             support that size, declare {declaration}",
            pluralize(u64::from(nodes), "voter")
        ));
    }
    if let Some(size) = advice.bad_even_size {
        notes.push(format!(
            "even without faults, this Raft fails with {size} voters but passes with {}; check how it computes the \
             majority of an even number",
            size - 1
        ));
    }
    if advice.suspects_inspection {
        notes.push(
            "this Raft fails even without faults; first check that the test's Inspect returns the right fields".to_owned(),
        );
    }
    notes
}
