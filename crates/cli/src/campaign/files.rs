//! Writes a running campaign's files to the report folder. If a write fails, the campaign still
//! runs and prints its results.

use crate::args::FuzzArgs;
use crate::args::choices::JournalMode;
use crate::campaign::journal::{AbortedRun, SeedJournal, take_aborted_runs};
use crate::exit::Exit;
use crate::input::batches::PreparedScenario;
use crate::output::capsule_store::CapsuleStore;
use crate::output::report_folder::ReportFolder;
use crate::output::{eprint, print_error, write_error};
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use whitewater_campaign::capsule::resolved_scenario;
use whitewater_campaign::fuzz::{FuzzListener, Job, WorkerStatus};
use whitewater_campaign::group::FailureGroup;
use whitewater_report::failure_groups::HungRun;
use whitewater_report::subject::Subject;

/// A campaign's report folder, together with the first error that occurred while writing to the
/// folder.
pub(crate) struct CampaignFiles {
    /// Writes saved failing runs to the report folder. `None` if the folder cannot be written.
    pub(crate) store: Option<CapsuleStore>,
    /// The exit code for the first error.
    pub(crate) error_exit_code: Option<Exit>,
    journal: Option<SeedJournal>,
    folder_name: String,
}

impl CampaignFiles {
    /// Opens the report folder. If an earlier campaign's process died, prints the seeds it was
    /// running.
    pub(crate) fn open(fuzz_args: &FuzzArgs, threads: usize) -> Self {
        let report_dir = &fuzz_args.folder.report_dir;
        let mut files = Self {
            store: None,
            error_exit_code: None,
            journal: None,
            folder_name: report_dir.display().to_string(),
        };
        let Some(folder) = files.ok_or_record_error(ReportFolder::open(report_dir)) else { return files };
        for AbortedRun { seed, scenario, rerun_command: command } in take_aborted_runs(&folder.journal_dir())
        {
            let command = command.map(|command| format!(": {command}")).unwrap_or_default();
            eprint(format_args!(
                "note: an earlier campaign died while running seed {seed} of {scenario}{command}"
            ));
        }
        if fuzz_args.journal == JournalMode::On {
            files.journal = files.ok_or_record_error(SeedJournal::open(&folder.journal_dir(), threads));
        }
        files.store = Some(CapsuleStore { folder, protected_capsules: BTreeMap::new() });
        files
    }

    /// Converts a result to an `Option`. Only the campaign's first error is printed and recorded.
    pub(crate) fn ok_or_record_error<T>(&mut self, result: io::Result<T>) -> Option<T> {
        let print_write_error = |error| print_error(write_error(&self.folder_name, &error));
        result.map_err(|error| _ = self.error_exit_code.get_or_insert_with(|| print_write_error(error))).ok()
    }

    /// Runs a write operation on the report folder. Does nothing if an earlier write failed.
    pub(crate) fn write<T>(&mut self, write_files: impl FnOnce(&CapsuleStore) -> io::Result<T>) -> Option<T> {
        let result = write_files(self.store.as_ref().filter(|_| self.error_exit_code.is_none())?);
        self.ok_or_record_error(result)
    }

    /// Creates the listener that the worker threads report to, and a channel that receives their
    /// failures.
    pub(crate) fn create_listener(
        &mut self,
        scenario_rows: &[PreparedScenario<'_>],
    ) -> (Arc<dyn FuzzListener>, Receiver<FailureGroup>) {
        let (failure_sender, receiver) = channel();
        let scenarios_by_id =
            scenario_rows.iter().map(|row| (row.scenario_info.id(), row.scenario_info.clone())).collect();
        (
            Arc::new(CampaignListener {
                store: self.store.clone(),
                journal: self.journal.take(),
                scenarios_by_id,
                failure_sender,
            }),
            receiver,
        )
    }

    /// Saves a scenario file that reproduces a hung run. Unlike a capsule (saved failing run), the
    /// file records no failure, because the run never produced a result.
    pub(crate) fn save_hung_run(&mut self, job: &Job, worker: &WorkerStatus) -> HungRun {
        let text = resolved_scenario(&job.batch(), worker.seed, job.schema.as_deref());
        let name = format!("hung-{}-{}.json", job.scenario.name().replace('/', "-"), worker.seed);
        let file = self.write(|store| store.folder.save_capsule(&name, &text));
        HungRun { scenario: job.file.clone(), seed: worker.seed, file }
    }
}

struct CampaignListener {
    store: Option<CapsuleStore>,
    journal: Option<SeedJournal>,
    scenarios_by_id: BTreeMap<String, Subject>,
    failure_sender: Sender<FailureGroup>,
}

impl FuzzListener for CampaignListener {
    fn capsule(&self, name: &str, text: &str) -> io::Result<String> {
        self.store
            .as_ref()
            .ok_or_else(|| io::Error::other("the report folder is not writable"))?
            .store(name, text)
    }

    fn begins(&self, thread: usize, job: &Job, seed: u64) {
        if let (Some(journal), Some(scenario_info)) = (&self.journal, self.scenarios_by_id.get(&job.file)) {
            journal.record_start(thread, &job.file, seed, &scenario_info.rerun_command(seed, ""));
        }
    }

    fn failed(&self, failure: &FailureGroup) {
        // Ignore a send error: the main thread may have printed the results and closed the channel.
        _ = self.failure_sender.send(failure.clone());
    }
}
