//! Kills a store between two writes through a mapping. That needs single steps, so only a few requests get it.

use crate::disk::image::Change;
use crate::engine::explore::{Explorer, Stop};
use crate::engine::host::Watch;
use crate::engine::session::{Crash, Session};
use crate::protocol::Request;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const MAX_WATCHED_PAGES: usize = 3;

/// This many single steps cost about as much as one recovery.
const INSTRUCTIONS_PER_RECOVERY: u64 = 50;

impl Explorer<'_> {
    /// Repeats a session, and tries a kill after each instruction of some requests that changes a file.
    pub(crate) fn kill_between_mapped_writes(&mut self, plain_session: &Session) -> Result<(), Stop> {
        let watches = self.choose_watches(plain_session);
        if watches.is_empty() {
            return Ok(());
        }
        // Single steps can cause a timeout, so an error in this session is no failure.
        let session = Arc::new(Session::record(
            self.host,
            (self.script.content(), &self.script.steps),
            None,
            None,
            &watches,
        )?);
        self.work += session.recording.stepped_instructions / INSTRUCTIONS_PER_RECOVERY;
        for point in session
            .points()
            .filter(|point| watches.iter().any(|watch| watch.request == session.answered(*point)))
        {
            self.check_crash(&session, Crash::kill(point))?;
        }
        Ok(())
    }

    /// For each kind of request, the one that changes the most pages. In a failing script, those of the last step.
    fn choose_watches(&self, session: &Session) -> Vec<Watch> {
        let is_cut = self.effort.is_script_cut || self.goal.is_some();
        let mut pages_by_request: BTreeMap<usize, BTreeSet<_>> = BTreeMap::new();
        for (event, operation) in
            session.operations(session.end()).filter(|(_, operation)| operation.is_mapped_write())
        {
            if session.is_filling(event + 1)
                || (is_cut && session.steps_at(event + 1) < self.script.steps.len())
            {
                continue;
            }
            for change in &operation.changes {
                if let Change::Data(inode, number, _) = change {
                    pages_by_request.entry(session.answered(event)).or_default().insert((*inode, *number));
                }
            }
        }
        let mut candidates = Vec::from_iter(pages_by_request);
        candidates.sort_by_key(|(_, pages)| pages.len());
        let mut by_call = BTreeMap::new();
        for (request, pages) in candidates {
            let call = session
                .history
                .requests
                .get(request)
                .map(Request::name)
                .filter(|call| !["open", "close"].contains(call));
            let pages = pages.into_iter().take(MAX_WATCHED_PAGES).collect();
            by_call.extend(call.map(|call| (call, Watch { request, pages })));
        }
        by_call.into_values().collect()
    }
}
