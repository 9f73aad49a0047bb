//! Describes the steps of a state machine's run in words.

use whitewater_campaign::{format_number, pluralize};
use whitewater_machine::internal::{CallKind, Commit, Event, EventKind, MAX_BATCH, OTHER_TIME_ZONE, Outcome};

/// The max number of characters of a command or a value. The capsule has the whole command.
const MAX_VALUE_CHARS: usize = 400;

/// The size of a larger command is stated, because it may be what the failure needs.
const MAX_UNSTATED_BYTES: usize = 256;

/// A log with more entries than this is shown by its first and last few.
const MAX_SHOWN_ENTRIES: usize = 12;
const ENTRIES_AT_EACH_END: usize = 2;

pub(super) fn shorten(text: &str) -> String {
    text.char_indices()
        .nth(MAX_VALUE_CHARS)
        .map_or_else(|| text.to_owned(), |(end, _)| format!("{}…", &text[..end]))
}

/// The number of steps in an explanation of the run, including the entries that it sums up in one line.
pub(super) fn step_count(outcome: &Outcome) -> usize {
    group_events(outcome).len()
}

/// The index of an entry that is applied by itself, and whose command an earlier step has shown.
fn single_entry(event: &Event) -> Option<u64> {
    let (EventKind::Applied { last: index, count: 1, .. }
    | EventKind::Committed { index, is_repeat: true, .. }) = event.kind
    else {
        return None;
    };
    Some(index)
}

/// Groups the events that read as one step.
fn group_events(outcome: &Outcome) -> Vec<&[Event]> {
    let is_one_step = |a: &Event, b: &Event| {
        single_entry(a).and(single_entry(b)).is_some()
            || matches!(
                (a.kind, b.kind),
                (EventKind::BeganSnapshot { .. } | EventKind::Persisted { .. }, EventKind::Persisted { .. })
                    | (EventKind::Applied { count: MAX_BATCH, .. }, EventKind::Applied { .. })
            )
    };
    let groups = Vec::from_iter(outcome.events.chunk_by(is_one_step));
    // A first start matters only if the run fails in it, or if it is cut short.
    let is_shown = |position: &usize| {
        groups[*position][0].kind != EventKind::Started
            || groups.get(position + 1).is_none_or(|next| {
                matches!(next[0].kind, EventKind::Crashed { .. } | EventKind::Cut { .. } | EventKind::Halted)
            })
    };
    (0..groups.len()).filter(is_shown).map(|position| groups[position]).collect()
}

/// One line for each step.
pub(super) fn step_lines(outcome: &Outcome) -> Vec<String> {
    let is_new_entry =
        |group: &[Event]| matches!(group[0].kind, EventKind::Committed { is_repeat: false, .. });
    let line =
        |group: &&[Event]| format!("{}  {}", node_label(outcome, &group[0]), describe_group(outcome, group));
    let mut lines = Vec::new();
    for groups in group_events(outcome).chunk_by(|a, b| is_new_entry(a) && is_new_entry(b)) {
        if groups.len() <= MAX_SHOWN_ENTRIES {
            lines.extend(groups.iter().map(line));
            continue;
        }
        let hidden_count = format_number((groups.len() - 2 * ENTRIES_AT_EACH_END) as u64);
        lines.extend(groups[..ENTRIES_AT_EACH_END].iter().map(line));
        lines.push(format!("{}  applies {hidden_count} more entries", node_label(outcome, &groups[0][0])));
        lines.extend(groups[groups.len() - ENTRIES_AT_EACH_END..].iter().map(line));
    }
    lines
}

fn describe_group(outcome: &Outcome, group: &[Event]) -> String {
    let (first, last) = (&group[0], &group[group.len() - 1]);
    // Each build has its own reference, and the old one runs twice in a rolling upgrade.
    let is_new_reference = matches!(first.kind, EventKind::Committed { is_repeat: true, .. })
        && outcome.script.steps.iter().position(|step| step.commit().is_some()) == Some(first.step);
    let start = if is_new_reference { "starts empty, and " } else { "" };
    match (single_entry(first).zip(single_entry(last)), first.kind, last.kind) {
        (Some((first, last)), ..) if first == last => format!("{start}applies entry {last}"),
        (Some((first, last)), ..) => format!("{start}applies entries {first} to {last}"),
        (None, EventKind::BeganSnapshot { .. }, EventKind::Persisted { index, .. }) => {
            format!("takes a snapshot at index {index}")
        }
        (None, EventKind::Applied { first, .. }, EventKind::Applied { last, .. }) if group.len() > 1 => {
            format!("applies entries {first} to {last} in batches of {MAX_BATCH}")
        }
        (None, ..) => describe_event(outcome, last),
    }
}

pub(super) fn node_label(outcome: &Outcome, event: &Event) -> String {
    match (outcome.script.needs_old_build(), event.is_old) {
        (false, _) => format!("n{}", event.node),
        (true, true) => format!("n{} old", event.node),
        (true, false) => format!("n{} new", event.node),
    }
}

pub(super) fn describe_event(outcome: &Outcome, event: &Event) -> String {
    match event.kind {
        EventKind::Started => "starts".to_owned(),
        EventKind::Committed { index, retry_of: Some(original), .. } => {
            format!("applies entry {index}, a retry of entry {original}")
        }
        EventKind::Committed { index, .. } => describe_entry(outcome, event.step, index),
        EventKind::Applied { last, count: 1, .. } => format!("applies entry {last}"),
        EventKind::Applied { first, last, .. } => format!("applies entries {first} to {last} in one batch"),
        EventKind::BeganSnapshot { index } => format!("begins a snapshot at index {index}"),
        EventKind::Persisted { index, .. } => format!("persists the snapshot of index {index}"),
        EventKind::Restored { index, source, .. } if source == event.node => {
            format!("restores its snapshot of index {index}")
        }
        EventKind::Restored { index, source, .. } => {
            format!("installs n{source}'s snapshot of index {index}")
        }
        EventKind::Crashed { call: CallKind::Apply, index, point } => {
            format!("crashes before it finishes entry {index}, at crash point {point}")
        }
        EventKind::Crashed { call, point, .. } => {
            format!("crashes inside that {}, at crash point {point}", call.name())
        }
        EventKind::Restarted { is_clean, is_killed, changes_build, applied } => {
            let shutdown = describe_shutdown(is_clean, is_killed);
            let build = if event.is_old { " with the old build" } else { " with the new build" };
            let build = if changes_build { build } else { "" };
            let report = applied.map(|index| format!(", and reports index {index} as applied"));
            format!("{shutdown}restarts{build}{}", report.unwrap_or_default())
        }
        EventKind::SkippedRestore { index } => {
            format!("continues after its snapshot of index {index}, without a restore")
        }
        EventKind::Interrupted { call, point: ..=1 } => {
            format!("was told to shut down as that {} began", call.name())
        }
        EventKind::Interrupted { call, point } => {
            format!("was told to shut down inside that {}, at crash point {}", call.name(), point - 1)
        }
        EventKind::StreamFailed { offset } => {
            format!("gets an error from that snapshot's stream after {}", pluralize(offset, "byte"))
        }
        EventKind::DiskFills { write: ..=1 } => "will get ENOSPC at its next write".to_owned(),
        EventKind::DiskFills { write } => {
            format!("will get ENOSPC after {}", pluralize(u64::from(write - 1), "more write"))
        }
        EventKind::Halted => format!("stops with an error: {}", shorten(&event.detail)),
        EventKind::Cut { call, loses_power } => {
            let place = call.map(|call| format!(" inside that {}, after: {}", call.name(), event.detail));
            format!("{}{}", if loses_power { "loses power" } else { "is killed" }, place.unwrap_or_default())
        }
        EventKind::MetFullDisk { has_failed: true } => format!("  got ENOSPC in: {}", event.detail),
        EventKind::MetFullDisk { has_failed: false } => format!("  and continued with: {}", event.detail),
        EventKind::AbandonedSnapshot => "abandons the snapshot that it has begun".to_owned(),
        EventKind::GaveUpRestore => {
            "returns that error, and gets entries from a new leader instead".to_owned()
        }
        EventKind::Lost => format!("  not synced, and lost: {}", event.detail),
        EventKind::KeptDeclining { count } => {
            format!("declines it, and another after each of the next {count} entries")
        }
        EventKind::ChangedLeadership { is_leader: true } => "becomes the leader".to_owned(),
        EventKind::ChangedLeadership { is_leader: false } => "stops being the leader".to_owned(),
        EventKind::Moved { has_other_zone: true } => {
            format!("runs in another process, with TZ={OTHER_TIME_ZONE}")
        }
        EventKind::Moved { has_other_zone: false } => "runs in another process".to_owned(),
        EventKind::Waited { ms } => format!("waits for {} of simulated time", describe_wait(ms)),
        EventKind::Slept => "waits for one real second".to_owned(),
    }
}

fn describe_shutdown(is_clean: bool, is_killed: bool) -> &'static str {
    match (is_clean, is_killed) {
        (true, _) => "shuts down and ",
        (false, true) => "is killed and ",
        (false, false) => "",
    }
}

fn describe_entry(outcome: &Outcome, step: usize, index: u64) -> String {
    let commit = outcome.script.steps.get(step).and_then(|step| step.commit());
    let term = commit.filter(|commit| commit.term > 1).map(|commit| format!(" (term {})", commit.term));
    format!(
        "applies entry {index}{}: {}",
        term.unwrap_or_default(),
        commit.map(describe_commit).unwrap_or_default()
    )
}

fn describe_commit(commit: &Commit) -> String {
    let bytes = commit.command.as_ref().map_or(&[][..], |command| &command.0);
    let as_text = || str::from_utf8(bytes).ok().filter(|text| !text.trim_end().contains(char::is_control));
    let size =
        (bytes.len() > MAX_UNSTATED_BYTES).then(|| format!("({}) ", pluralize(bytes.len() as u64, "byte")));
    size.unwrap_or_default()
        + &shorten(&match (&commit.voters, commit.text.as_deref().or_else(as_text)) {
            (Some(voters), _) => format!("a membership change to {voters:?}"),
            (None, Some(text)) => text.trim_end().to_owned(),
            (None, None) => format!("b\"{}\"", bytes.escape_ascii()),
        })
}

fn describe_wait(ms: u64) -> String {
    let units = [(86_400_000, "d"), (3_600_000, "h"), (60_000, "min"), (1_000, "s")];
    let (unit_ms, unit) =
        units.into_iter().find(|(unit_ms, _)| ms.is_multiple_of(*unit_ms)).unwrap_or((1, "ms"));
    format!("{} {unit}", ms / unit_ms)
}
