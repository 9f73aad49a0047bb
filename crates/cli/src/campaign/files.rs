//! The files that a running campaign writes. After an error the campaign still runs and prints its results.

use crate::args::Fuzz;
use crate::args::choices::JournalMode;
use crate::campaign::journal::{AbortedRun, Journal, take_aborted_runs};
use crate::exit::Exit;
use crate::input::batches::ScenarioRow;
use crate::output::capsule_store::CapsuleStore;
use crate::output::report_folder::ReportFolder;
use crate::output::{eprint, print_error, report_write_error};
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use whitewater_campaign::capsule::resolved_scenario;
use whitewater_campaign::fuzz::{FuzzListener, Job, WorkerStatus};
use whitewater_campaign::group::FailureGroup;
use whitewater_report::failure_groups::HungRun;
use whitewater_report::subject::Subject;

/// The report folder of a campaign, and the first error in writing to it.
pub(crate) struct CampaignFiles {
    /// `None` if the folder cannot be written.
    pub(crate) store: Option<CapsuleStore>,
    /// The exit code for the first error.
    pub(crate) error: Option<Exit>,
    journal: Option<Journal>,
    folder_name: String,
}

impl CampaignFiles {
    /// Opens the folder, and reports the runs during which earlier campaigns died.
    pub(crate) fn open(fuzz: &Fuzz, threads: usize) -> Self {
        let root = &fuzz.folder.report_dir;
        let mut files =
            Self { store: None, error: None, journal: None, folder_name: root.display().to_string() };
        let Some(folder) = files.ok_or_report(ReportFolder::open(root)) else { return files };
        for AbortedRun { seed, scenario, command } in take_aborted_runs(&folder.journal()) {
            let command = command.map(|command| format!(": {command}")).unwrap_or_default();
            eprint(format_args!(
                "note: an earlier campaign died while running seed {seed} of {scenario}{command}"
            ));
        }
        if fuzz.journal == JournalMode::On {
            files.journal = files.ok_or_report(Journal::open(&folder.journal(), threads));
        }
        files.store = Some(CapsuleStore { folder, protected: BTreeMap::new() });
        files
    }

    /// Converts a result to an `Option`. Prints and records the error if it is the first one.
    pub(crate) fn ok_or_report<T>(&mut self, result: io::Result<T>) -> Option<T> {
        let print = |error| print_error(report_write_error(&self.folder_name, &error));
        result.map_err(|error| _ = self.error.get_or_insert_with(|| print(error))).ok()
    }

    /// Writes to the folder, unless there was an error before.
    pub(crate) fn write<T>(&mut self, write: impl FnOnce(&CapsuleStore) -> io::Result<T>) -> Option<T> {
        let result = write(self.store.as_ref().filter(|_| self.error.is_none())?);
        self.ok_or_report(result)
    }

    /// Returns the sink that the worker threads write to, and the receiver of their failures.
    pub(crate) fn records(
        &mut self,
        rows: &[ScenarioRow<'_>],
    ) -> (Arc<dyn FuzzListener>, Receiver<FailureGroup>) {
        let (failures, receiver) = channel();
        let subjects = rows.iter().map(|row| (row.subject.file.clone(), row.subject.clone())).collect();
        (
            Arc::new(CampaignRecords {
                store: self.store.clone(),
                journal: self.journal.take(),
                subjects,
                failures,
            }),
            receiver,
        )
    }

    /// Saves a scenario that reproduces a hung run. It is not a capsule, because the run has no result.
    pub(crate) fn save_hung_run(&mut self, job: &Job, worker: &WorkerStatus) -> HungRun {
        let text = resolved_scenario(&job.batch(), worker.seed, job.schema.as_deref());
        let name = format!("hung-{}-{}.json", job.scenario.name().replace('/', "-"), worker.seed);
        let file = self.write(|store| store.folder.save_capsule(&name, &text));
        HungRun { scenario: job.file.clone(), seed: worker.seed, file }
    }
}

struct CampaignRecords {
    store: Option<CapsuleStore>,
    journal: Option<Journal>,
    /// The scenarios, by file.
    subjects: BTreeMap<String, Subject>,
    failures: Sender<FailureGroup>,
}

impl FuzzListener for CampaignRecords {
    fn capsule(&self, name: &str, text: &str) -> io::Result<String> {
        self.store
            .as_ref()
            .ok_or_else(|| io::Error::other("the report folder is not writable"))?
            .store(name, text)
    }

    fn begins(&self, thread: usize, job: &Job, seed: u64) {
        if let (Some(journal), Some(subject)) = (&self.journal, self.subjects.get(&job.file)) {
            journal.record_start(thread, &job.file, seed, &subject.rerun_command(seed, ""));
        }
    }

    fn failed(&self, failure: &FailureGroup) {
        // After the results are printed, the channel may be closed.
        _ = self.failures.send(failure.clone());
    }
}
