//! Runs the reference replica, which generates the log and records the state after each entry.
//!
//! In an upgrade, each build has a reference, and `builds` compares them.

use crate::engine::builds::{compare_results, compare_states};
use crate::engine::outcome::{EventKind, Symptom, Verdict};
use crate::engine::script::{Action, Commit, KEY_SIZE, REFERENCE_NODE, Script, Step};
use crate::engine::session::{CallOptions, RunResult, Session, request_seed};
use crate::engine::state::diff::{differences, is_bookkeeping, unchanged_fields};
use crate::engine::state::tree::Node;
use crate::engine::state::{ExpectedText, is_rejection};
use crate::protocol::{Call, Entry};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::slice;

/// Requests are dealt to this many clients in turn.
const CLIENT_COUNT: u32 = 3;

/// One run in this many looks for fields that never change, because that parses several states.
const FIELD_SAMPLING_ODDS: u64 = 8;

/// In a long log, the reference reports its state at least this often, for the invariant and for the limits below.
const STATE_INTERVAL: usize = 256;

/// A long log, or one with large values, ends early once a state has this size, or once the machine has
/// produced this much state in total.
const MAX_LONG_STATE_BYTES: usize = 1 << 20;
const MAX_TOTAL_STATE_BYTES: usize = 16 << 20;

/// The total for a log that adds keys. It lets the collections of a durable machine outgrow a page of 1,024 items.
const MAX_TOTAL_STATE_BYTES_WITH_KEYS: usize = 128 << 20;

/// The committed entries, and what each build made of them.
#[derive(Default)]
pub(super) struct Log {
    pub(super) entries: Vec<Entry>,
    command_bytes: usize,
    /// The index that the script gives each entry. It differs if the machine needs consecutive indexes.
    script_indexes: Vec<u64>,
    /// For a long log, the script's indexes at which other replicas are compared.
    compared_indexes: Option<BTreeSet<u64>>,
    /// Whether the old build applies entries of the new one.
    is_rolling: bool,
    old: Reference,
    new: Reference,
}

/// What one build's reference observed.
#[derive(Default)]
pub(super) struct Reference {
    /// The state after each number of entries, from 0, if it was reported.
    pub(super) states: Vec<Option<ExpectedText>>,
    pub(super) results: Vec<ExpectedText>,
    /// The number of entries after which the state had first changed. `None` if it never did.
    pub(super) first_change: Option<usize>,
    /// The position of each command that was not a retry, by its request number.
    requests: BTreeMap<u32, usize>,
    last_state_bytes: usize,
    total_state_bytes: usize,
}

impl Reference {
    pub(super) fn initial_state(&self) -> &ExpectedText {
        self.states[0].as_ref().expect("a start reports its state")
    }

    fn largest_collection(&self) -> Option<u64> {
        let state = self.states.iter().flatten().map(ExpectedText::as_str).max_by_key(|text| text.len())?;
        Some(Node::parse(state).largest_collection() as u64)
    }

    fn is_full(&self, adds_keys: bool) -> bool {
        let max_total = if adds_keys { MAX_TOTAL_STATE_BYTES_WITH_KEYS } else { MAX_TOTAL_STATE_BYTES };
        self.states.last().is_some_and(Option::is_some)
            && (self.last_state_bytes > MAX_LONG_STATE_BYTES || self.total_state_bytes > max_total)
    }

    fn push(&mut self, state: Option<String>, result: String, is_durable: bool) {
        self.last_state_bytes = state.as_ref().map_or(self.last_state_bytes, String::len);
        // A durable machine may write its whole state for each entry.
        if state.is_some() || is_durable {
            self.total_state_bytes += self.last_state_bytes;
        }
        self.states.push(state.map(ExpectedText::from));
        self.results.push(result.into());
    }
}

impl Log {
    /// Runs the reference's steps, and stores the generated commands in them. Removes the entries that would make a
    /// long log too slow.
    pub(super) fn build(session: &mut Session<'_, '_>, script: &mut Script) -> RunResult<Self> {
        let compared_indexes = script.is_long().then(|| compared_indexes(&script.steps));
        let steps = &mut script.steps;
        let end_of = |is_included: fn(&Commit) -> bool| {
            steps.iter().rposition(|step| step.commit().is_some_and(is_included)).map_or(0, |last| last + 1)
        };
        let (old_end, upgrade_end) =
            (end_of(|commit| commit.old), end_of(|commit| commit.old || commit.mixed));
        let mut log = Self { compared_indexes, is_rolling: upgrade_end > old_end, ..Self::default() };
        if old_end > 0 {
            log.old = log.run_reference(session, steps, old_end, true)?;
        }
        // The old build does not know the commands that wait for the end of the upgrade.
        let end = match session.conditions.only_old_build {
            true => upgrade_end,
            false => steps.partition_point(|step| step.node == REFERENCE_NODE),
        };
        log.new = log.run_reference(session, steps, end, false)?;
        if session.script_seed.is_multiple_of(FIELD_SAMPLING_ODDS) && log.compared_indexes.is_none() {
            let later_states = log.new.states.iter().flatten().rev().step_by(3).map(ExpectedText::as_str);
            session.evidence.unchanged_fields = Some(unchanged_fields(&session.initial_state, later_states));
        }
        // In other runs, the bytes of a large value would count as a list.
        if steps.iter().find_map(Step::commit).is_some_and(adds_keys) {
            match old_end {
                0 => session.evidence.largest_collection = log.new.largest_collection(),
                _ => session.evidence.largest_upgraded_collection = log.old.largest_collection(),
            }
        }
        if log.is_rolling {
            let new_initial_state = session.initial_state.clone();
            log.old = log.run_reference(session, steps, upgrade_end, true)?;
            session.initial_state = new_initial_state;
        }
        session.evidence.longest_log = log.entries.len() as u64;
        session.evidence.highest_index = log.index_at(log.entries.len());
        let commands = log.entries.iter().map(|entry| entry.command().len() as u64);
        session.evidence.largest_command = commands.max().unwrap_or(0);
        Ok(log)
    }

    /// Returns true if both builds are in the cluster at this position of a rolling upgrade.
    pub(super) fn is_before_end_of_upgrade(&self, position: usize) -> bool {
        self.is_rolling && position <= self.old.results.len()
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

    /// Runs the steps before `end` on one build.
    fn run_reference(
        &mut self,
        session: &mut Session<'_, '_>,
        steps: &mut Vec<Step>,
        end: usize,
        is_old: bool,
    ) -> RunResult<Reference> {
        if is_old && !session.has_old_build() {
            return Err(Box::new(Verdict::Aborted(
                "it needs an old build; pass `--old-machine`, or set `old_machine`".to_owned(),
            )));
        }
        session.current_step = 0;
        session.create_replica(REFERENCE_NODE, is_old)?;
        let mut response = session.start(EventKind::Started, CallOptions::default())?;
        session.initial_state = session.required(response.state.take(), "`state`")?;
        session.check_invariant(&mut response)?;
        session.evidence.omitted_fields.extend(response.omitted.into_iter().flatten().filter(|_| !is_old));
        let mut reference =
            Reference { states: vec![Some(session.initial_state.clone().into())], ..Reference::default() };
        let takes_configurations = session.all_declarations().all(|build| build.configurations);
        let may_end_early = session.is_large && session.all_declarations().count() == 1;
        for position in 0..end {
            session.current_step = position;
            if let Action::Commit(commit) = &mut steps[position].action {
                // A saved script has its commands, and must run whole.
                if may_end_early
                    && commit.command.is_none()
                    && commit.voters.is_none()
                    && reference.is_full(adds_keys(commit))
                {
                    steps.drain(position..end);
                    break;
                } else if commit.voters.is_none() || takes_configurations {
                    self.commit(session, &mut reference, commit)?;
                }
            } else if let Action::Wait { ms } = steps[position].action {
                session.wait(ms);
            } else {
                session.sleep();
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
        let original_position = reference.requests.get(&commit.request).copied().filter(|_| is_command);
        // The other build's reference has already appended its entries.
        let is_repeat = position < self.entries.len();
        if !is_repeat {
            self.append(session, commit, original_position, reference.last_state_bytes)?;
        }
        let (entry, is_old) = (&self.entries[position], session.replica.is_old);
        let retry_of = original_position.map(|position| self.entries[position].index);
        let is_foreign = is_repeat && is_old != commit.old;
        (session.replica.index, session.replica.follows_upgrade) = (entry.index, is_foreign);
        session.record(EventKind::Committed { index: entry.index, retry_of, is_repeat });
        let previous_state = reference.states[position].as_ref();
        let needs_state =
            self.compared_indexes.as_ref().is_none_or(|indexes| indexes.contains(&commit.index))
                || position.is_multiple_of(STATE_INTERVAL)
                || reference.first_change.is_none();
        let options = CallOptions { skips_state: !needs_state, ..CallOptions::default() };
        let mut response =
            session.call(Call::Apply { entries: Cow::Borrowed(slice::from_ref(entry)) }, options)?;
        let state = response.state.take();
        if needs_state {
            session.required(state.as_ref(), "`state`")?;
        }
        let result = response.results.pop().filter(|_| response.results.is_empty());
        let result = session.required(result, "one of `results` for each entry")?;
        session.check_invariant(&mut response)?;
        if is_foreign {
            session.evidence.mixed_commands += u64::from(is_old && is_command);
            self.compare_with_other_build(session, position, state.as_deref(), &result)?;
        }
        let states = previous_state.zip(state.as_deref());
        if retry_of.is_some() {
            states.map_or(Ok(()), |(before, after)| check_retry(session, before, after))?;
        } else if is_command {
            reference.requests.insert(commit.request, position);
            if reference.first_change.is_none()
                && states.is_some_and(|(before, after)| has_changed(session, before, after))
            {
                reference.first_change = Some(position + 1);
            }
            count_command(session, reference, &result);
        }
        reference.push(state, result, session.declarations().durable);
        Ok(())
    }

    fn compare_with_other_build(
        &self,
        session: &mut Session<'_, '_>,
        position: usize,
        state: Option<&str>,
        result: &str,
    ) -> RunResult {
        let is_old = session.replica.is_old;
        let other = self.reference(!is_old);
        let old_and_new = |own, other| if is_old { (own, other) } else { (other, own) };
        let (old, new) = old_and_new(result, other.results[position].as_str());
        compare_results(session, old, new)?;
        let Some((state, other_state)) = state.zip(other.states[position + 1].as_ref()) else {
            return Ok(());
        };
        let (old, new) = old_and_new(state, other_state.as_str());
        compare_states(session, old, new)
    }

    /// Adds an entry to the log. A missing command is generated in the state to which it will be applied.
    fn append(
        &mut self,
        session: &mut Session<'_, '_>,
        commit: &mut Commit,
        original: Option<usize>,
        state_bytes: usize,
    ) -> RunResult {
        if let (None, Some(position)) = (&commit.command, original) {
            commit.command.clone_from(&self.entries[position].command);
        } else if commit.command.is_none() && commit.voters.is_none() {
            let number = commit.request.saturating_sub(1);
            let (client, serial) =
                (u64::from(number % CLIENT_COUNT + 1), u64::from(number / CLIENT_COUNT + 1));
            // Not every command stores a value, so each is asked until the state has one. A long log gets more of them.
            let is_wanted = |size: &u32| {
                *size == KEY_SIZE
                    || self.command_bytes
                        < if self.compared_indexes.is_some() {
                            MAX_LONG_STATE_BYTES
                        } else if *size as usize > state_bytes.min(MAX_LONG_STATE_BYTES) {
                            MAX_TOTAL_STATE_BYTES / 2
                        } else {
                            2 * *size as usize
                        }
            };
            let call = Call::Generate {
                client,
                serial,
                run_seed: request_seed(session.script_seed, 0),
                upgrading: commit.mixed,
                value_size: commit.value_size.filter(is_wanted),
            };
            let response = session.call_with_seed(
                call,
                CallOptions::default(),
                request_seed(session.script_seed, commit.request.into()),
            )?;
            commit.command = Some(session.required(response.command, "`command`")?);
            commit.text = response.text;
        }
        let is_consecutive = session.all_declarations().any(|build| build.consecutive_indexes);
        self.command_bytes += commit.command.as_ref().map_or(0, |command| command.0.len());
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

fn adds_keys(commit: &Commit) -> bool {
    commit.value_size == Some(KEY_SIZE)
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

/// The indexes at which a step of some replica ends, the last one, and those around some of the retries.
fn compared_indexes(steps: &[Step]) -> BTreeSet<u64> {
    let commits = Vec::from_iter(steps.iter().filter_map(Step::commit));
    let targets = steps
        .iter()
        .filter_map(|step| if let Action::Apply { up_to, .. } = step.action { Some(up_to) } else { None });
    let last_up_to = |up_to| commits[..commits.partition_point(|commit| commit.index <= up_to)].last();
    let is_retry = |pair: &&[&Commit]| pair[1].voters.is_none() && pair[1].request <= pair[0].request;
    // Counting from the end keeps a failing retry among them when the script is cut off after it.
    let retries = commits.windows(2).rev().filter(is_retry).step_by(STATE_INTERVAL / 8).flatten();
    targets.chain([u64::MAX]).filter_map(last_up_to).chain(retries).map(|commit| commit.index).collect()
}

/// Returns true if the current entry changed more than the machine's record of its applied index.
fn has_changed(session: &Session<'_, '_>, before: &ExpectedText, after: &str) -> bool {
    let has_index_gaps = session.all_declarations().all(|build| !build.consecutive_indexes);
    before.as_str() != after
        && differences(before.as_str(), after, &session.initial_state)
            .iter()
            .any(|difference| !is_bookkeeping(difference, session.replica.index, has_index_gaps))
}
