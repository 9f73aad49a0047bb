//! Runs the reference replica, which generates the log and records the state after each entry.
//!
//! In an upgrade, each build has a reference. Their results must be equal, but their states are not
//! compared as a whole, because the new build may have other fields.

use crate::engine::outcome::{EventKind, Symptom, Verdict};
use crate::engine::script::{Action, Commit, REFERENCE_NODE, Step};
use crate::engine::session::{RunResult, Session, request_seed};
use crate::engine::state::diff::{Difference, differences, is_bookkeeping, unchanged_fields};
use crate::engine::state::{ExpectedText, is_rejection};
use crate::protocol::{Call, Entry};
use std::borrow::Cow;
use std::slice;

/// Requests are dealt to this many clients in turn.
const CLIENT_COUNT: u32 = 3;

/// One run in this many looks for fields that never change, because that parses several states.
const FIELD_SAMPLING_ODDS: u64 = 8;

/// The committed entries, and what each build made of them.
#[derive(Default)]
pub(super) struct Log {
    pub(super) entries: Vec<Entry>,
    /// The index that the script gives each entry. It differs if the machine needs consecutive indexes.
    script_indexes: Vec<u64>,
    old: Reference,
    new: Reference,
}

/// What one build's reference observed.
#[derive(Default)]
pub(super) struct Reference {
    /// The state after each number of entries, from 0.
    pub(super) states: Vec<ExpectedText>,
    pub(super) results: Vec<ExpectedText>,
    /// The number of entries after which the state had first changed. `None` if it never did.
    pub(super) first_change: Option<usize>,
    /// The request number and the position of each command that was not a retry.
    requests: Vec<(u32, usize)>,
}

impl Log {
    /// Runs the reference's steps, and stores the generated commands in them.
    pub(super) fn build(session: &mut Session<'_, '_>, steps: &mut [Step]) -> RunResult<Self> {
        let mut log = Self::default();
        let old_step_count = steps.iter().rposition(|step| step.commit().is_some_and(|commit| commit.old));
        let old_step_count = old_step_count.map_or(0, |position| position + 1);
        if old_step_count > 0 {
            log.old = log.run_reference(session, &mut steps[..old_step_count], true)?;
        }
        // The old build does not know the new build's commands.
        let step_count = if session.conditions.only_old_build { old_step_count } else { steps.len() };
        log.new = log.run_reference(session, &mut steps[..step_count], false)?;
        if session.script_seed.is_multiple_of(FIELD_SAMPLING_ODDS) {
            let later_states = log.new.states.iter().rev().step_by(3).map(ExpectedText::as_str);
            session.evidence.unchanged_fields = Some(unchanged_fields(&session.initial_state, later_states));
        }
        Ok(log)
    }

    pub(super) fn reference(&self, is_old: bool) -> &Reference {
        if is_old { &self.old } else { &self.new }
    }

    /// The number of entries up to an index of the script.
    pub(super) fn position_of_script_index(&self, index: u64) -> usize {
        self.script_indexes.partition_point(|script_index| *script_index <= index)
    }

    /// The index of the last of the first `position` entries, or 0.
    pub(super) fn index_at(&self, position: usize) -> u64 {
        self.entries[..position].last().map_or(0, |entry| entry.index)
    }

    fn run_reference(
        &mut self,
        session: &mut Session<'_, '_>,
        steps: &mut [Step],
        is_old: bool,
    ) -> RunResult<Reference> {
        if is_old && !session.has_old_build() {
            return Err(Box::new(Verdict::Aborted("it needs an old build; set `old_machine`".to_owned())));
        }
        session.current_step = 0;
        let mut response = session.start_replica(REFERENCE_NODE, is_old)?;
        session.initial_state = session.required(response.state.take(), "`state`")?;
        session.check_invariant(&mut response)?;
        session.evidence.omitted_fields.extend(response.omitted.into_iter().flatten().filter(|_| !is_old));
        let mut reference =
            Reference { states: vec![session.initial_state.clone().into()], ..Reference::default() };
        let takes_configurations = session.all_declarations().all(|build| build.configurations);
        for (position, step) in steps.iter_mut().enumerate() {
            session.current_step = position;
            match &mut step.action {
                Action::Commit(commit) if commit.voters.is_none() || takes_configurations => {
                    self.commit(session, &mut reference, commit)?;
                }
                Action::Wait { ms } => session.wait(*ms),
                Action::Sleep => session.sleep(),
                Action::Commit(_)
                | Action::RunOldBuild
                | Action::Apply { .. }
                | Action::Snapshot
                | Action::Persist { .. }
                | Action::Install { .. }
                | Action::Restart { .. } => {}
            }
        }
        session.stop()?;
        Ok(reference)
    }

    fn commit(
        &mut self,
        session: &mut Session<'_, '_>,
        reference: &mut Reference,
        commit: &mut Commit,
    ) -> RunResult {
        let position = reference.results.len();
        let is_command = commit.voters.is_none();
        let original =
            reference.requests.iter().rfind(|(request, _)| is_command && *request == commit.request);
        let original_position = original.map(|(_, position)| *position);
        // The old build's reference has already appended its entries.
        if position == self.entries.len() {
            self.append(session, commit, original_position)?;
        }
        let (entry, old_result) = (&self.entries[position], self.old.results.get(position));
        let retry_of = original_position.map(|position| self.entries[position].index);
        (session.replica.index, session.replica.follows_upgrade) = (entry.index, old_result.is_some());
        session.record(EventKind::Committed { step: session.current_step, index: entry.index, retry_of });
        let mut response = session.call(Call::Apply { entries: Cow::Borrowed(slice::from_ref(entry)) }, 0)?;
        let state = session.required(response.state.take(), "`state`")?;
        let result = response.results.pop().filter(|_| response.results.is_empty());
        let result = session.required(result, "one of `results` for each entry")?;
        session.check_invariant(&mut response)?;
        if let Some(expected) = old_result.filter(|expected| !expected.matches(&result)) {
            return Err(
                session.fail(Symptom::Result { expected: expected.as_str().to_owned(), found: result })
            );
        }
        if let Some(old_state) = self.old.states.get(position + 1).filter(|_| !carries_state_over(session)) {
            compare_with_old_build(session, old_state, &state)?;
        }
        let previous_state = &reference.states[position];
        if retry_of.is_some() {
            check_retry(session, previous_state, &state)?;
        } else if is_command {
            reference.requests.push((commit.request, position));
            if reference.first_change.is_none() && has_changed(session, previous_state, &state) {
                reference.first_change = Some(position + 1);
            }
            count_command(session, reference, &result);
        }
        reference.states.push(state.into());
        reference.results.push(result.into());
        Ok(())
    }

    /// Adds an entry to the log. A missing command is generated in the state to which it will be applied.
    fn append(
        &mut self,
        session: &mut Session<'_, '_>,
        commit: &mut Commit,
        original: Option<usize>,
    ) -> RunResult {
        if let (None, Some(position)) = (&commit.command, original) {
            commit.command.clone_from(&self.entries[position].command);
        } else if commit.command.is_none() && commit.voters.is_none() {
            let number = commit.request.saturating_sub(1);
            let (client, serial) =
                (u64::from(number % CLIENT_COUNT + 1), u64::from(number / CLIENT_COUNT + 1));
            let call = Call::Generate { client, serial, run_seed: request_seed(session.script_seed, 0) };
            let response =
                session.call_with_seed(call, 0, request_seed(session.script_seed, commit.request.into()))?;
            commit.command = Some(session.required(response.command, "`command`")?);
            commit.text = response.text;
        }
        let is_consecutive = session.all_declarations().any(|build| build.consecutive_indexes);
        self.script_indexes.push(commit.index);
        self.entries.push(Entry {
            index: if is_consecutive { self.entries.len() as u64 + 1 } else { commit.index },
            term: commit.term,
            time_ms: session.replica.now_ms,
            command: commit.command.clone(),
            voters: commit.voters.clone(),
        });
        Ok(())
    }
}

fn check_retry(session: &mut Session<'_, '_>, before: &ExpectedText, after: &str) -> RunResult {
    // A saved script may contain retries although the machine no longer promises to ignore them.
    if !session.declarations().deduplicates {
        return Ok(());
    }
    session.evidence.retries += 1;
    match has_changed(session, before, after) {
        true => {
            Err(session.fail(Symptom::Retry { before: before.as_str().to_owned(), after: after.to_owned() }))
        }
        false => Ok(()),
    }
}

fn count_command(session: &mut Session<'_, '_>, reference: &Reference, result: &str) {
    // Only what the build under test does is evidence for it.
    if !session.replica.is_old {
        session.evidence.commands += 1;
        session.evidence.rejected_commands += u64::from(is_rejection(result));
        session.evidence.runs_with_changes = u64::from(reference.first_change.is_some());
    }
}

/// Returns true if an upgraded replica keeps state from the old build, in a snapshot or in files.
fn carries_state_over(session: &Session<'_, '_>) -> bool {
    session.all_declarations().all(|build| !build.no_snapshots)
        || session.all_declarations().all(|build| build.durable)
}

/// Compares the plain values that both builds have. If no replica carries state over, nothing else would show
/// that the new build gives an old entry another meaning.
fn compare_with_old_build(session: &Session<'_, '_>, old_state: &ExpectedText, state: &str) -> RunResult {
    match differences(old_state.as_str(), state, "").iter().any(Difference::is_changed_value) {
        true => {
            Err(session
                .fail(Symptom::State { expected: old_state.as_str().to_owned(), found: state.to_owned() }))
        }
        false => Ok(()),
    }
}

/// Returns true if the current entry changed more than the machine's record of its applied index.
fn has_changed(session: &Session<'_, '_>, before: &ExpectedText, after: &str) -> bool {
    let has_index_gaps = session.all_declarations().all(|build| !build.consecutive_indexes);
    before.as_str() != after
        && differences(before.as_str(), after, &session.initial_state)
            .iter()
            .any(|difference| !is_bookkeeping(difference, session.replica.index, has_index_gaps))
}
