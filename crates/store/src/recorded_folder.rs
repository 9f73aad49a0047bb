//! A folder that one recorded process after another works in. It gives durable state machines the crash models of
//! log stores.

use crate::disk::Model;
use crate::disk::crash_point::{CrashPoint, Loss, WHOLE};
use crate::disk::image::Image;
use crate::disk::timeline::Timeline;
use crate::engine::host::{Event, Operation};
use whitewater_machine::internal::{DiskReport, Ending, seeded_random};

/// The max number of operations in each list of a report.
const MAX_NAMED_OPERATIONS: usize = 3;

/// A random loss is drawn from about this many of each kind.
const LOSSES_PER_KIND: usize = 2;

/// The content of the folder, and which of its changes are not durable yet.
#[derive(Debug)]
pub struct RecordedFolder {
    image: Image,
    timeline: Timeline,
    /// A description of each event since the last power failure. That of a response is empty.
    events: Vec<String>,
}

impl Default for RecordedFolder {
    fn default() -> Self {
        Self::after_boot(Image::initial())
    }
}

impl RecordedFolder {
    fn after_boot(image: Image) -> Self {
        Self { timeline: Timeline::new(image.clone()), image, events: Vec::new() }
    }

    /// What the next process finds.
    #[must_use]
    pub fn image(&self) -> &Image {
        &self.image
    }

    /// Adds the events of one process, up to its end. They must not include the response to `stop`.
    pub fn end_process(&mut self, events: &[Event], ending: Ending) -> DiskReport {
        let (count, is_inside_call) = event_count_before(events, ending);
        let mut report = DiskReport { is_inside_call, ..DiskReport::default() };
        for event in &events[..count] {
            let (number, mut text) = (self.events.len(), String::new());
            if let Event::Operation(Operation { call, path, details, changes, flush, injected, .. }) = event {
                changes.iter().for_each(|change| self.timeline.push(change.clone(), number));
                flush.iter().for_each(|flush| self.timeline.flush(flush, number));

                text = format!("{call} {path}{details}");
                let is_named = match report.from_failed_write.len() {
                    0 => injected.is_some(),
                    count => count < MAX_NAMED_OPERATIONS && !changes.is_empty(),
                };
                report.from_failed_write.extend(is_named.then(|| text.clone()));
            }
            self.events.push(text);
        }
        report.last_operation = self.events.last().filter(|_| is_inside_call).cloned().unwrap_or_default();
        match ending {
            Ending::Crash { loss: choice @ 1.., .. } => report.lost_operations = self.lose_power(choice),
            // The unsynced changes stay in the page cache, where a later power failure can still lose them.
            Ending::Crash { .. } | Ending::Exit => {
                self.image =
                    CrashPoint::new(&self.timeline, self.events.len(), Model::Kill).image(&Loss::new()).0;
            }
        }
        report
    }

    /// Describes the operations that are lost.
    fn lose_power(&mut self, choice: u32) -> Vec<String> {
        let mut random = seeded_random(choice.into());
        let model = random.pick(&[Model::InOrder, Model::Pages, Model::Pages, Model::Sectors]);
        let point = CrashPoint::new(&self.timeline, self.events.len(), model);
        let losses = if choice > 2 { point.losses(LOSSES_PER_KIND, &mut random) } else { Vec::new() };
        let loss = if losses.is_empty() {
            // The crash point keeps the durable changes among these.
            let changes = self.timeline.changes.iter().enumerate();
            changes
                .filter(|(_, timed)| choice != 2 || !timed.is_ordered())
                .map(|(number, _)| (number, WHOLE))
                .collect()
        } else {
            random.pick(&losses)
        };
        let (image, real_loss) = point.image(&loss);
        let mut lost_events =
            Vec::from_iter(real_loss.keys().map(|position| self.timeline.changes[*position].event));
        lost_events.dedup();
        let mut lines = Vec::from_iter(lost_events.iter().map(|event| self.events[*event].clone()));
        // The first loss is usually the one that should have been synced.
        if lines.len() > MAX_NAMED_OPERATIONS + 1 {
            let unnamed = MAX_NAMED_OPERATIONS - 1..lines.len() - 1;
            lines.splice(unnamed.clone(), [format!("{} more operations", unnamed.len())]);
        }
        *self = Self::after_boot(image);
        lines
    }
}

/// Returns how many of the events happen, and whether they end inside a call.
fn event_count_before(events: &[Event], ending: Ending) -> (usize, bool) {
    let Ending::Crash { point, .. } = ending else { return (events.len(), false) };
    let last_response = |events: &[Event]| events.iter().rposition(|event| matches!(event, Event::Response));
    let call_end = last_response(events).unwrap_or(0);
    let call_start = last_response(&events[..call_end]).map_or(0, |position| position + 1);
    let offset = (point as usize).checked_sub(1).and_then(|offset| offset.checked_rem(call_end - call_start));
    offset.map_or((call_end, false), |offset| (call_start + offset + 1, true))
}
