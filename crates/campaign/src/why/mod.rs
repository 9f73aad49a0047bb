//! Explains a violation: lists the steps that led to it, in at most fifteen lines, with the terms of the Raft paper.
//!
//! It starts with the facts that contradict each other and works backwards. Each claim, such as "n5 led term 4", has
//! reasons, such as the votes that the node received, and each reason is a claim in turn. Every claim is checked
//! against its rule in the paper. A line says what happened, names the section of the rule, and says whether the rule
//! was broken.
//!
//! An explanation uses only what was observed. If a system reports little, its explanations are short.
//!
//! | claim | file |
//! |---|---|
//! | a node led a term, a node voted | `elections` |
//! | a node considered an index committed | `committed`, `durability` |
//! | a log holds an entry, or no longer holds it | `entry_origin`, `lost_entry` |
//! | a node handled an AppendEntries | `append_entries` |
//! | a node applied an entry, a client was answered | `applied`, `clients`, `reads` |
//! | a node sent what it had not persisted | `persistence` |
//! | a node used a configuration | `membership` |
//! | a pre-vote or a leadership transfer started an election | `pre_vote`, `transfer` |
//! | a matchIndex without an ack, a replaced disk | `replication_state` |
//! | a violation whose evidence names the faulty step | `findings` |
//! | a node took, sent or restored a snapshot | `snapshots` |
//! | the term or the commit index of a node fell | `terms` |
//! | the cluster makes no progress, or misses an expectation | `liveness` |
//!
//! `roots` chooses the first claims and `explainer` works through them. `invariants` adds violated
//! protocol invariants. `selection` merges and orders the lines, with the faults that `faults` and
//! `network` find relevant. `reported_fields` knows which message fields the system omits, and
//! `quorums` which quorum sizes it declares. `format` turns values into text. `priority` ranks the
//! kinds of lines.

mod append_entries;
mod applied;
mod clients;
mod committed;
mod durability;
mod elections;
mod entry_origin;
mod explainer;
mod faults;
mod findings;
mod format;
mod invariants;
mod liveness;
mod lost_entry;
mod membership;
mod network;
mod persistence;
mod pre_vote;
mod priority;
mod quorums;
mod reads;
mod replication_state;
mod reported_fields;
mod roots;
mod selection;
pub(crate) mod single_run;
mod snapshots;
mod terms;
mod transfer;

pub(crate) use crate::why::liveness::expectations::evaluate_single_run;

use crate::jobs::batch::Batch;
use crate::recording::{Recording, record};
use crate::why::explainer::Explainer;
use std::borrow::Cow;
use whitewater_check::types::At;
use whitewater_scenario::plan::Plan;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::verdict::Verdict;

#[doc(hidden)]
pub use crate::compat::why::*;

/// The largest number of lines in an explanation.
pub const MAX_LINES: usize = 15;

/// The explanation of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Explanation {
    /// What happened, in order of time. Empty if there is nothing to explain.
    pub lines: Vec<Line>,
    /// The faults needed to reproduce the violation, as text. `None` if this was not tested.
    pub needs: Option<Vec<String>>,
}

/// One line of an explanation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// The time, the step and the node.
    pub at: At,
    /// What happened, as a sentence. It starts with the name of the node if it is about one.
    pub text: String,
    /// The section of the extended paper or the thesis with the rule. Empty if there is none.
    pub section: Cow<'static, str>,
    /// Whether the step broke the rule.
    pub broken: bool,
}

/// Explains the verdict on a recorded run. The explanation is empty if the run passed.
#[must_use]
pub fn explain(recording: &Recording, verdict: &Verdict) -> Explanation {
    let mut explainer = Explainer::new(recording, verdict);
    explainer.add_root_claims();
    explainer.explain_claims();
    explainer.add_remaining_lines();
    Explanation { lines: explainer.select_lines(), needs: None }
}

/// Records the run of one seed. Returns the verdict, with the whole trace, and the explanation.
///
/// # Errors
///
/// Returns an error if the system cannot run the plan.
pub fn run_and_explain(
    batch: &Batch<'_>,
    seed: u64,
    settings: &Settings,
) -> Result<(Verdict, Explanation), Unsupported> {
    run_and_explain_plan(batch.new_runner().as_mut(), batch.plan(seed), settings)
}

/// Like [`run_and_explain`], for a plan.
///
/// # Errors
///
/// Returns an error if the system cannot run the plan.
pub fn run_and_explain_plan(
    runner: &mut dyn Runner,
    plan: Plan,
    settings: &Settings,
) -> Result<(Verdict, Explanation), Unsupported> {
    record_and_explain(runner, plan, settings, |_| ())
}

fn record_and_explain(
    runner: &mut dyn Runner,
    plan: Plan,
    settings: &Settings,
    evaluate: impl FnOnce(&mut Verdict),
) -> Result<(Verdict, Explanation), Unsupported> {
    let with_history = Settings { history: true, ..*settings };
    let (mut verdict, recording) = record(runner, plan, &with_history)?;
    evaluate(&mut verdict);
    let explanation = explain(&recording, &verdict);
    verdict.history = verdict.history.filter(|_| settings.history);
    Ok((verdict, explanation))
}
