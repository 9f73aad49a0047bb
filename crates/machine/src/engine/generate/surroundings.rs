//! Adds to a drawn script what production adds to a replica's life: large numbers and values, failing disks and
//! streams, shutdowns, leadership and time zones.

use crate::declarations::{Declarations, Exclusion};
use crate::engine::script::{Action, LAST_NODE, REFERENCE_NODE, Step};
use crate::random::Random;

/// Numbers at which an encoding gets longer or overflows, or at which text sorts differently.
const SMALL_BOUNDARIES: [u64; 4] = [100, 1 << 7, 1 << 8, 1_000];
const LARGE_BOUNDARIES: [u64; 9] =
    [10_000, 1 << 14, 1 << 15, 1 << 16, 1_000_000, 1 << 24, 1 << 31, 1 << 32, 10_000_000_000];

/// One script in this many crosses a boundary with its indexes, and likewise with its terms.
const BOUNDARY_ODDS: u64 = 6;

/// One script in this many has a replica in another time zone, which needs a process of its own.
const TIME_ZONE_ODDS: u64 = 40;

/// A suitable step gets a fault with these odds.
const FAULT_ODDS: u64 = 3;

/// Moves the indexes or the terms of some scripts, so that the log crosses a boundary.
pub(super) fn shift_numbers(steps: &mut [Step], random: &mut Random, has_large_indexes: bool) {
    let Some(last) = steps.iter().rev().find_map(Step::commit) else { return };
    let mut draw_offset = |highest: u64, may_be_large: bool| {
        let is_large = random.one_in(2) && may_be_large;
        let boundary = random.pick(if is_large { &LARGE_BOUNDARIES[..] } else { &SMALL_BOUNDARIES });
        let offset = boundary.saturating_sub(1 + random.below(highest));
        if random.one_in(BOUNDARY_ODDS) { offset } else { 0 }
    };
    let (index_offset, term_offset) =
        (draw_offset(last.index, has_large_indexes), draw_offset(last.term, true));
    for step in steps {
        if let Action::Commit(commit) = &mut step.action {
            (commit.index, commit.term) = (commit.index + index_offset, commit.term + term_offset);
        } else if let Action::Apply { up_to, .. } = &mut step.action {
            *up_to += index_offset;
        }
    }
}

/// Inserts the events that the machine's declarations allow. `has_crashes` says whether the script has any.
pub(super) fn add_events(
    steps: Vec<Step>,
    random: &mut Random,
    machine: &Declarations,
    has_crashes: bool,
) -> Vec<Step> {
    let has_stream_errors = random.one_in(4) && machine.streams;
    let has_interrupts = random.one_in(4) && machine.interruptible;
    let has_leadership = random.one_in(2) && machine.leadership;
    let zone_node = random.one_in(TIME_ZONE_ODDS).then(|| LAST_NODE - random.below(2) as u8);
    rewrite_paths(steps, |node, old_path| {
        let mut path = Vec::from_iter((zone_node == Some(node)).then_some(Action::OtherTimeZone));
        if has_crashes && random.one_in(2 * FAULT_ODDS) {
            path.push(Action::CrashInFirstStart { at: draw_point(random) });
        }
        for action in old_path {
            let is_snapshot = matches!(action, Action::Snapshot | Action::Persist { .. });
            let is_stream = matches!(action, Action::Persist { .. } | Action::Install { crash_at: 0, .. });
            let is_call = is_snapshot || is_stream || matches!(action, Action::Apply { crash_at: 0, .. });
            if has_leadership && is_call && random.one_in(FAULT_ODDS) {
                path.push(Action::ChangeLeadership);
            }
            if has_stream_errors && is_stream && random.one_in(2) {
                let max_offset = random.pick(&[1, 16, 64, 1_000]);
                path.push(Action::StreamError { at: random.below(max_offset) });
            } else if has_interrupts && is_call && random.one_in(FAULT_ODDS) {
                path.push(Action::Interrupt { at: draw_point(random) });
            } else if has_crashes && is_snapshot && random.one_in(FAULT_ODDS) {
                path.push(Action::Crash { at: draw_point(random) });
            }
            path.push(action);
        }
        path
    })
}

/// Gives the replicas of a script without crashes either power failures or full disks.
pub(super) fn add_disk_faults(steps: Vec<Step>, random: &mut Random, machine: &Declarations) -> Vec<Step> {
    let is_full_disk = machine.allows(Exclusion::FullDisk)
        && (random.one_in(3) || !machine.allows(Exclusion::PowerFailures));
    rewrite_paths(steps, |_, old_path| {
        let mut path = Vec::new();
        for action in old_path {
            // Installs are much rarer than the other steps.
            let odds = if matches!(action, Action::Install { .. }) { 1 } else { 2 * FAULT_ODDS };
            if is_full_disk && random.one_in(odds) {
                path.push(Action::FullDisk { at: draw_point(random), brief: random.one_in(2) });
            } else if !is_full_disk && random.one_in(FAULT_ODDS + 1) {
                let point = if random.one_in(2) { draw_point(random) } else { 0 };
                let max_loss = random.pick(&[3, 1_000]);
                path.push(Action::PowerFailure { point, loss: random.below(max_loss) as u32 });
            }
            path.push(action);
        }
        // Only a restart shows what a failed write has done to the files.
        path.extend(is_full_disk.then_some(Action::Restart { clean: false, upgrade: false, crash_at: 0 }));
        path
    })
}

/// The number of points in a call is unknown, but usually small.
fn draw_point(random: &mut Random) -> u32 {
    let max_point = random.pick(&[2, 4, 8, 32]);
    1 + random.below(max_point) as u32
}

/// Replaces the actions of each replica but the reference.
fn rewrite_paths(mut steps: Vec<Step>, mut rewrite: impl FnMut(u8, Vec<Action>) -> Vec<Action>) -> Vec<Step> {
    let paths = steps.split_off(steps.partition_point(|step| step.node == REFERENCE_NODE));
    let up_to = steps.iter().rev().find_map(Step::commit).map_or(0, |commit| commit.index);
    for old_path in paths.chunk_by(|a, b| a.node == b.node) {
        let node = old_path[0].node;
        let mut path = rewrite(node, old_path.iter().map(|step| step.action.clone()).collect());
        // A replica that restarts is compared only once it has caught up.
        if path.len() > old_path.len() {
            path.push(Action::Apply { up_to, batch: true, crash_at: 0 });
        }
        steps.extend(path.into_iter().map(|action| Step { node, action }));
    }
    steps
}
