//! Simpler variants of a state machine's script, for the shrinker to try.

use whitewater_machine::internal::{Action, REFERENCE_NODE, Script, Step};

/// Variants of a script in which something is replaced by a more ordinary thing.
pub(super) fn simplifications(script: &Script, is_durable: bool) -> Vec<Script> {
    let mut candidates = Vec::from_iter(script.needs_old_build().then(|| without_upgrade(script)));
    let last_index = script.steps.iter().rev().find_map(Step::commit).map_or(0, |commit| commit.index);
    for (position, step) in script.steps.iter().enumerate() {
        for actions in simpler_actions(&step.action, last_index) {
            let mut candidate = script.clone();
            candidate.steps.splice(
                position..=position,
                actions.into_iter().map(|action| Step { node: step.node, action }),
            );
            candidates.push(candidate);
        }
    }
    candidates.extend(persisted_at_once(script));
    candidates.extend(is_durable.then(|| install_instead_of_restart(script)).flatten());
    candidates
}

/// Lists replacements for a step, simplest first.
fn simpler_actions(action: &Action, last_index: u64) -> Vec<Vec<Action>> {
    let kill = Action::Restart { clean: false, upgrade: false, crash_at: 0 };
    let apply = |up_to, batch, crash_at| Action::Apply { up_to, batch, crash_at };
    // A crash inside a call becomes no crash, a kill after the call, or a crash at an earlier point.
    let milder_crashes = |crash_at: u32, with_crash_at: &dyn Fn(u32) -> Action| {
        let earlier_crashes = (1..crash_at.min(4)).map(|point| vec![with_crash_at(point)]);
        [vec![with_crash_at(0)], vec![with_crash_at(0), kill.clone()]]
            .into_iter()
            .chain(earlier_crashes)
            .collect()
    };
    match *action {
        Action::Apply { up_to, batch, crash_at: crash_at @ 1.. } => {
            let mut actions: Vec<_> = milder_crashes(crash_at, &|point| apply(up_to, batch, point));
            // A crash before the first write is a kill before the call.
            actions.push(vec![apply(up_to.min(last_index).saturating_sub(1), batch, 0), kill.clone()]);
            actions.extend(batch.then(|| vec![apply(up_to, false, crash_at)]));
            actions
        }
        Action::Apply { up_to, batch, .. } => {
            let singly = batch.then(|| vec![apply(up_to, false, 0)]);
            // Applying more lets one entry do the work of two.
            singly
                .into_iter()
                .chain((up_to < last_index).then(|| vec![apply(last_index, batch, 0)]))
                .collect()
        }
        Action::Install { snapshot, crash_at: crash_at @ 1.. } => {
            milder_crashes(crash_at, &|crash_at| Action::Install { snapshot, crash_at })
        }
        Action::Install { .. } => vec![vec![apply(last_index, false, 0)]],
        Action::Restart { clean, upgrade, crash_at: crash_at @ 1.. } => {
            milder_crashes(crash_at, &|crash_at| Action::Restart { clean, upgrade, crash_at })
        }
        Action::Restart { clean: true, upgrade, .. } => {
            vec![vec![Action::Restart { clean: false, upgrade, crash_at: 0 }]]
        }
        Action::Wait { ms } => {
            [1_000, 60_000].iter().filter(|&&less| less < ms).map(|&ms| vec![Action::Wait { ms }]).collect()
        }
        Action::PowerFailure { point, loss } => {
            let simpler_losses = (0..loss.min(3)).map(|loss| Action::PowerFailure { point, loss });
            let after_call = (point > 0).then_some(Action::PowerFailure { point: 0, loss });
            [kill.clone()]
                .into_iter()
                .chain(after_call)
                .chain(simpler_losses)
                .map(|action| vec![action])
                .collect()
        }
        // An earlier write lets the entries before it go.
        Action::FullDisk { at, brief } => {
            (1..at.min(32)).map(|at| vec![Action::FullDisk { at, brief }]).collect()
        }
        Action::StreamError { at: 1.. } => vec![vec![Action::StreamError { at: 0 }]],
        Action::Restart { .. }
        | Action::StreamError { .. }
        | Action::OtherTimeZone
        | Action::CrashInFirstStart { .. }
        | Action::Crash { .. }
        | Action::Interrupt { .. }
        | Action::ChangeLeadership
        | Action::Rollback { .. }
        | Action::Commit(_)
        | Action::Sleep
        | Action::RunOldBuild
        | Action::Snapshot
        | Action::Persist { .. } => Vec::new(),
    }
}

pub(super) fn without_upgrade(script: &Script) -> Script {
    let mut script = script.clone();
    script.steps.retain(|step| step.action != Action::RunOldBuild);
    for step in &mut script.steps {
        if let Action::Commit(commit) = &mut step.action {
            (commit.old, commit.mixed) = (false, false);
        } else if let Action::Restart { upgrade, .. } = &mut step.action {
            *upgrade = false;
        }
    }
    script
}

/// Variants in which one snapshot is persisted before anything else happens.
fn persisted_at_once(script: &Script) -> impl Iterator<Item = Script> {
    (0..script.steps.len()).filter_map(|end| {
        let start = script.steps[..end].iter().rposition(|step| step.action == Action::Snapshot)? + 1;
        let is_late = matches!(script.steps[end].action, Action::Persist { .. })
            && script.steps[start - 1].node == script.steps[end].node
            && script.steps[start..end].iter().all(|step| !matches!(step.action, Action::Persist { .. }));
        (is_late && start < end).then(|| {
            let mut candidate = script.clone();
            candidate.steps[start..=end].rotate_right(1);
            candidate
        })
    })
}

/// Lets a new replica install the snapshot that a restart would restore. If that fails too, the files of
/// the restarted replica are not to blame.
fn install_instead_of_restart(script: &Script) -> Option<Script> {
    let mut script = script.clone();
    let node = script.steps.iter().map(|step| step.node).find(|node| *node != REFERENCE_NODE)?;
    let restart = script.steps.iter().rposition(|step| matches!(step.action, Action::Restart { .. }))?;
    let snapshot_of =
        |step: &Step| if let Action::Persist { snapshot } = step.action { Some(snapshot) } else { None };
    let snapshot = script.steps[..restart].iter().rev().find_map(snapshot_of)?;
    script.steps.last().filter(|step| step.node == node)?;
    script.steps[restart].action = Action::Install { snapshot, crash_at: 0 };
    for (position, step) in script.steps.iter_mut().enumerate().filter(|(_, step)| step.node == node) {
        step.node = REFERENCE_NODE + 1 + u8::from(position >= restart);
    }
    Some(script)
}

/// Numbers the replicas from 2, and perhaps the indexes and the terms from 1, which is easier to read.
pub(super) fn renumbered(script: &Script, has_new_indexes: bool, has_new_terms: bool) -> Script {
    let mut script = script.clone();
    let indexes = Vec::from_iter(script.steps.iter().filter_map(|step| Some(step.commit()?.index)));
    let position_of = |index: u64| {
        if has_new_indexes { indexes.partition_point(|other| *other <= index) as u64 } else { index }
    };
    let second_node = script.steps.iter().map(|step| step.node).find(|node| *node != REFERENCE_NODE);
    for step in &mut script.steps {
        if Some(step.node) == second_node {
            step.node = REFERENCE_NODE + 1;
        }
        if let Action::Commit(commit) = &mut step.action {
            (commit.index, commit.term) =
                (position_of(commit.index), if has_new_terms { 1 } else { commit.term });
        } else if let Action::Apply { up_to, .. } = &mut step.action {
            *up_to = position_of(*up_to);
        }
    }
    script
}

/// Variants in which a kill inside one call replaces the disk faults. A power failure or a failed write often just
/// leaves the files of such a kill, and the bug is then not in syncing or in handling errors.
pub(super) fn kills_instead_of_disk_faults(script: &Script) -> impl Iterator<Item = Script> {
    /// Few calls have more file operations.
    const MAX_POINT: u32 = 24;
    let mut plain = script.clone();
    plain.steps.retain(|step| !step.action.needs_recorder());

    let (node, up_to) = (
        script.steps.last().map_or(REFERENCE_NODE, |step| step.node),
        script.steps.iter().rev().find_map(Step::commit).map_or(0, |commit| commit.index),
    );
    let positions = plain.steps.partition_point(|step| step.node < node)..=plain.steps.len();
    plain.steps.push(Step { node, action: Action::Apply { up_to, batch: false, crash_at: 0 } });
    (1..=MAX_POINT).flat_map(move |point| positions.clone().map(move |position| (position, point))).map(
        move |(position, point)| {
            let mut candidate = plain.clone();
            candidate.steps.insert(position, Step { node, action: Action::PowerFailure { point, loss: 0 } });
            candidate
        },
    )
}
