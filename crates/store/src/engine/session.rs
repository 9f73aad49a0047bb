//! One recorded life of the store, and the crashes that can end it.

use crate::disk::Model;
use crate::disk::crash_point::{CrashPoint, Loss};
use crate::disk::image::{Change, Image, Inode};
use crate::disk::timeline::{Flush, Timeline};
use crate::engine::content::Content;
use crate::engine::expectation::{Expectation, State};
use crate::engine::history::History;
use crate::engine::host::{Aborted, Event, Fault, Host, Operation, Recording, SYNCHRONOUS_WRITE_CALL, Watch};
use crate::engine::script::Step;
use crate::protocol::Request;
use std::collections::BTreeSet;
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

/// One way in which a session ends.
#[derive(Clone, Debug)]
pub(crate) struct Crash {
    /// The number of events before it, including those of an earlier session.
    pub(crate) point: usize,
    pub(crate) model: Model,
    pub(crate) loss: Loss,
}

impl Crash {
    pub(crate) fn kill(point: usize) -> Self {
        Self { point, model: Model::Kill, loss: Loss::new() }
    }
}

/// A crash from which the store has recovered, so that a second session can follow.
#[derive(Clone, Debug)]
pub(crate) struct Restart {
    pub(crate) session: Arc<Session>,
    pub(crate) crash: Crash,
    pub(crate) image: Image,
    pub(crate) loaded: State,
}

#[derive(Debug)]
pub(crate) struct Session {
    pub(crate) history: History,
    pub(crate) recording: Recording,
    pub(crate) timeline: Timeline,
    pub(crate) fault: Option<Fault>,
    pub(crate) restart: Option<Restart>,
    /// The number of events before this session.
    pub(crate) first_event: usize,
    /// The files with data that the store has not asked to be durable in this session.
    pub(crate) unsynced_files: BTreeSet<Inode>,
    /// The point after each response.
    pub(crate) response_points: Vec<usize>,
}

impl Session {
    /// Records a session on an empty folder, or after `restart`.
    pub(crate) fn record(
        host: &mut dyn Host,
        (content, steps): (Content, &[Step]),
        restart: Option<Restart>,
        fault: Option<Fault>,
        watches: &[Watch],
    ) -> Result<Self, Aborted> {
        let declared = host.declarations();
        let (history, mut timeline, image) = match &restart {
            None => (History::new(declared, content), Timeline::new(Image::initial()), &Image::initial()),
            Some(Restart { session, crash, image, loaded }) => {
                let (before, is_kill) = (session.expectation(crash.point), crash.model == Model::Kill);
                let state = before.recovered(loaded, declared);
                // After a kill, the unsynced changes are still only in the page cache.
                let timeline =
                    if is_kill { session.timeline.until(crash.point) } else { Timeline::new(image.clone()) };
                (History::resume(before, state, (declared, content), !is_kill), timeline, image)
            }
        };
        let history = history.run(steps);
        let recording = host.record(image, &history.requests, fault, watches)?;
        let first_event = restart.as_ref().map_or(0, |restart| restart.crash.point);
        let (mut response_points, mut synced_files) = (Vec::new(), BTreeSet::new());
        for (number, event) in (first_event..).zip(&recording.events) {
            if let Event::Operation(Operation { changes, flush, .. }) = event {
                changes.iter().for_each(|change| timeline.push(change.clone(), number));
                flush.iter().for_each(|flush| timeline.flush(flush, number));
                if let Some(Flush::One { inode, .. } | Flush::Failed(inode, _)) = flush {
                    synced_files.insert(*inode);
                }
            } else {
                response_points.push(number + 1);
            }
        }
        let written_files = timeline.changes.iter().filter_map(|timed| Some(timed.page_id()?.0));
        let unsynced_files = written_files.filter(|inode| !synced_files.contains(inode)).collect();
        Ok(Self {
            history,
            recording,
            timeline,
            fault,
            restart,
            first_event,
            unsynced_files,
            response_points,
        })
    }

    /// The positions of the changes to files that are never synced, and that only the first `open` writes.
    pub(crate) fn unsynced_startup_changes(&self) -> BTreeSet<usize> {
        let (changes, opened_at) =
            (&self.timeline.changes, self.response_points.first().copied().unwrap_or(0));
        let files_changed_in = |events: Range<usize>| {
            BTreeSet::from_iter(
                changes.iter().filter(|timed| events.contains(&timed.event)).filter_map(|timed| timed.file()),
            )
        };
        let startup_files =
            &files_changed_in(self.first_event..opened_at) - &files_changed_in(opened_at..self.end());
        let files = &startup_files & &self.unsynced_files;
        (0..changes.len())
            .filter(|position| changes[*position].file().is_some_and(|file| files.contains(&file)))
            .collect()
    }

    pub(crate) fn kill_at_end(&self) -> Crash {
        Crash::kill(self.end())
    }

    /// Returns true after a `close`, until the next `open` does something.
    pub(crate) fn is_closed(&self, point: usize) -> bool {
        self.request_at(point)
            .is_none_or(|next| matches!(next, Request::Open { .. }) && self.is_after_response(point))
    }

    /// Returns true during a [`Step::Fill`], for which there is no expectation.
    pub(crate) fn is_filling(&self, point: usize) -> bool {
        let (answered, sent) = (self.answered(point), self.sent(point));
        self.history.fills.iter().any(|fill| sent > fill.start && answered < fill.end)
    }

    /// The points at which the session can crash.
    pub(crate) fn points(&self) -> RangeInclusive<usize> {
        self.first_event + 1..=self.end()
    }

    /// The point after the last event.
    pub(crate) fn end(&self) -> usize {
        self.first_event + self.recording.events.len()
    }

    /// The events before a point, with their numbers.
    pub(crate) fn events(&self, point: usize) -> impl DoubleEndedIterator<Item = (usize, &Event)> {
        (self.first_event..point).zip(&self.recording.events[..point - self.first_event])
    }

    /// The file operations before a point, with their event numbers.
    pub(crate) fn operations(&self, point: usize) -> impl DoubleEndedIterator<Item = (usize, &Operation)> {
        self.events(point).filter_map(|(number, event)| match event {
            Event::Operation(operation) => Some((number, operation)),
            Event::Response => None,
        })
    }

    /// Returns false if `open` has loaded another state than the one for which the requests were made.
    pub(crate) fn has_expected_start(&self) -> bool {
        let states = self.recording.loaded.as_ref().zip(self.restart.as_ref());
        states.is_none_or(|(loaded, restart)| State::of(loaded) == restart.loaded)
    }

    /// Returns true between the two events of a synchronous write.
    pub(crate) fn is_inside_call(&self, point: usize) -> bool {
        let next_event = self.recording.events.get(point - self.first_event);
        matches!(next_event, Some(Event::Operation(Operation { call: SYNCHRONOUS_WRITE_CALL, .. })))
    }

    /// The number of responses before a point.
    pub(crate) fn answered(&self, point: usize) -> usize {
        self.response_points.partition_point(|after_response| *after_response <= point)
    }

    /// The number of requests that have been sent at a point. Right after a response, the next one has not.
    fn sent(&self, point: usize) -> usize {
        let has_failed = self.recording.error.is_some() && point == self.end();
        let is_idle = self.is_after_response(point) && !has_failed;
        (self.answered(point) + usize::from(!is_idle)).min(self.history.requests.len())
    }

    pub(crate) fn is_after_response(&self, point: usize) -> bool {
        matches!(self.events(point).next_back(), Some((_, Event::Response)))
    }

    /// The request in progress at a point, or the next one. `None` after the store has closed.
    pub(crate) fn request_at(&self, point: usize) -> Option<&Request> {
        self.history.requests.get(self.answered(point))
    }

    /// The number of steps that have begun at a point.
    pub(crate) fn steps_at(&self, point: usize) -> usize {
        self.history.request_steps[self.sent(point) - 1]
    }

    pub(crate) fn expectation(&self, point: usize) -> Expectation<'_> {
        self.history.expectation((self.answered(point), self.sent(point)), false)
    }

    /// The expectation if `sync` also covers what was only loaded after a kill.
    pub(crate) fn strict_expectation(&self, point: usize) -> Expectation<'_> {
        self.history.expectation((self.answered(point), self.sent(point)), true)
    }

    pub(crate) fn image(&self, crash: &Crash) -> Image {
        let mut image = CrashPoint::new(&self.timeline, crash.point, crash.model).image(&crash.loss).0;
        let reservations =
            self.recording.reservations.iter().filter(|(event, ..)| self.first_event + event <= crash.point);
        image.reserved_ends.extend(reservations.map(|(_, inode, end)| (*inode, *end)));
        image
    }

    /// The number of the first event with an injected error.
    pub(crate) fn fault_event(&self) -> Option<usize> {
        self.operations(self.end())
            .find(|(_, operation)| operation.injected.is_some())
            .map(|(number, _)| number)
    }

    /// Returns true if an injected error can explain why the last request has failed. It cannot for a read, once the
    /// store has accepted the retry of the request that got that error.
    pub(crate) fn may_report_error(&self) -> bool {
        let is_read = matches!(self.request_at(self.end()), Some(Request::Read { .. }));
        let last_fault = self.operations(self.end()).rfind(|(_, operation)| operation.injected.is_some());
        last_fault.is_some_and(|(event, _)| {
            // A repeated compaction or truncation may find nothing left to do, and so proves nothing.
            let has_recovered = self.recording.retried.contains(&self.answered(event))
                && matches!(
                    self.request_at(event),
                    Some(
                        Request::Vote { .. }
                            | Request::Append { .. }
                            | Request::Snapshot { .. }
                            | Request::Sync
                    )
                );
            !(is_read && has_recovered)
        })
    }

    /// Returns true if the store was asked to write, but put no data in any file.
    pub(crate) fn lacks_writes(&self) -> bool {
        let is_write = |request: &Request| {
            matches!(request, Request::Vote { .. } | Request::Append { .. } | Request::Snapshot { .. })
        };
        // A store may keep its state in the name of a file.
        let has_changes = |(_, operation): (usize, &Operation)| {
            operation.changes.iter().any(|change| matches!(change, Change::Data(..)))
                || operation.call == "rename"
        };
        self.recording.error.is_none()
            && self.history.requests.iter().any(is_write)
            && !self.operations(self.end()).any(has_changes)
    }
}
