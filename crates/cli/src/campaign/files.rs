//! The files that a running campaign writes. After an error the campaign still runs and prints its results.

use crate::args::Fuzz;
use crate::args::choices::Journal as Wanted;
use crate::campaign::journal::{Journal, Leftover, leftovers};
use crate::exit::Exit;
use crate::input::batches::Row;
use crate::output::capsule_store::CapsuleStore;
use crate::output::report_folder::Folder;
use crate::output::{print_error, say, verdict_on};
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use whitewater_campaign::capsule::written_out;
use whitewater_campaign::fuzz::{Job, Post, Records};
use whitewater_campaign::group::Group;
use whitewater_report::caught::Hung;
use whitewater_report::subject::Subject;

/// The folder of a campaign, and its first error.
pub(crate) struct CampaignFiles {
    /// `None` if the folder cannot be written.
    pub(crate) store: Option<CapsuleStore>,
    /// The exit code for the first error.
    pub(crate) error: Option<Exit>,
    journal: Option<Journal>,
    name: String,
}

impl CampaignFiles {
    /// Opens the folder, and reports the runs during which earlier campaigns died.
    pub(crate) fn open(fuzz: &Fuzz, threads: usize) -> Self {
        let root = &fuzz.folder.report_dir;
        let mut files = Self { store: None, error: None, journal: None, name: root.display().to_string() };
        let Some(folder) = files.check(Folder::open(root)) else { return files };
        for Leftover { seed, scenario, command } in leftovers(&folder.journal()) {
            let command = command.map(|command| format!(": {command}")).unwrap_or_default();
            say(format_args!(
                "note: an earlier campaign died while running seed {seed} of {scenario}{command}"
            ));
        }
        if fuzz.journal == Wanted::On {
            files.journal = files.check(Journal::open(&folder.journal(), threads));
        }
        files.store = Some(CapsuleStore { folder, protected: BTreeMap::new() });
        files
    }

    /// Reports an error, if it is the first one.
    pub(crate) fn check<T>(&mut self, result: io::Result<T>) -> Option<T> {
        let print = |error| print_error(verdict_on(&self.name, &error));
        result.map_err(|error| _ = self.error.get_or_insert_with(|| print(error))).ok()
    }

    /// Writes to the folder, unless there was an error before.
    pub(crate) fn write<T>(&mut self, write: impl FnOnce(&CapsuleStore) -> io::Result<T>) -> Option<T> {
        let result = write(self.store.as_ref().filter(|_| self.error.is_none())?);
        self.check(result)
    }

    /// What the threads of the campaign write to, and the receiver of their failures.
    pub(crate) fn records(&mut self, rows: &[Row<'_>]) -> (Arc<dyn Records>, Receiver<Group>) {
        let (failures, receiver) = channel();
        let subjects = rows.iter().map(|row| (row.subject.file.clone(), row.subject.clone())).collect();
        (
            Arc::new(Shared { store: self.store.clone(), journal: self.journal.take(), subjects, failures }),
            receiver,
        )
    }

    /// Writes a scenario for a run with a step that does not return. It is not a capsule, because the run has no result.
    pub(crate) fn keep_hung(&mut self, job: &Job, post: &Post) -> Hung {
        let text = written_out(&job.batch(), post.seed, job.schema.as_deref());
        let name = format!("hung-{}-{}.json", job.scenario.name().replace('/', "-"), post.seed);
        let file = self.write(|store| store.folder.keep(&name, &text));
        Hung { scenario: job.file.clone(), seed: post.seed, file }
    }
}

struct Shared {
    store: Option<CapsuleStore>,
    journal: Option<Journal>,
    /// The scenarios, by file.
    subjects: BTreeMap<String, Subject>,
    failures: Sender<Group>,
}

impl Records for Shared {
    fn capsule(&self, name: &str, text: &str) -> io::Result<String> {
        self.store
            .as_ref()
            .ok_or_else(|| io::Error::other("the report folder is not writable"))?
            .offer(name, text)
    }

    fn begins(&self, thread: usize, job: &Job, seed: u64) {
        if let (Some(journal), Some(subject)) = (&self.journal, self.subjects.get(&job.file)) {
            journal.begins(thread, &job.file, seed, &subject.repeat(seed, ""));
        }
    }

    fn failed(&self, failure: &Group) {
        // After the results are printed, the channel may be closed.
        _ = self.failures.send(failure.clone());
    }
}
