//! Makes the calls of one run, records its events, and turns bad responses into failures.

use crate::declarations::{Declarations, Exclusion};
use crate::engine::evidence::Evidence;
use crate::engine::hazards::Hazard;
use crate::engine::host::{DiskReport, Ending, Host, HostError, Hosts, Placement, Sandbox};
use crate::engine::outcome::{Event, EventKind, Failure, Outcome, Symptom, Verdict};
use crate::engine::script::{REFERENCE_NODE, Script, Step};
use crate::protocol::{Call, CallKind, Crash, MAX_STATE_BYTES, Request, Response};
use crate::random::mix;
use std::io;

/// The time at which every replica's clock starts: 2025-01-01, in Unix milliseconds.
pub(super) const START_TIME_MS: u64 = 1_735_689_600_000;

/// Seeds in requests are below 2^53, so that every JSON reader keeps them exact.
const SEED_MASK: u64 = (1 << 53) - 1;

/// A client that schedules the machine's threads sees a deadlock at once, and reports an error with this text.
pub const DEADLOCK_TEXT: &str = "blocks forever";

/// An error ends the run.
pub(super) type RunResult<T = ()> = Result<T, Box<Verdict>>;

/// How a script is run. The experiments remove one difference between replicas, to see whether a failure
/// depends on it.
#[derive(Clone, Copy, Debug, Default)]
pub struct Conditions {
    /// Whether events record states, results and output.
    pub is_traced: bool,
    /// Experiment: every replica has the reference's node ID.
    pub same_node_id: bool,
    /// Experiment: every replica has the reference's random numbers and map order.
    pub same_seed: bool,
    /// Experiment: every replica has the reference's time zone.
    pub same_zone: bool,
    /// Experiment: every replica applies an entry at the reference's time.
    pub same_clock: bool,
    /// Experiment: every start gets a new process.
    pub is_isolated: bool,
    /// Experiment: the old build runs every replica.
    pub only_old_build: bool,
    /// Whether a result that differs between the builds ends the run at once.
    pub stops_at_changed_result: bool,
    /// A hazard that a failure is taken to need if its script has it, which saves the runs without it.
    pub assumed_hazard: Option<Hazard>,
}

/// What a request asks for besides its call. `Action` describes the faults.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct CallOptions {
    pub(super) crash_at: u32,
    pub(super) interrupt_at: Option<u32>,
    pub(super) stream_error_at: Option<u64>,
    pub(super) skips_state: bool,
}

/// The state of a run that is not specific to the reference or to the other replicas.
pub(super) struct Session<'s, 'h> {
    hosts: &'s mut Hosts<'h>,
    pub(super) conditions: Conditions,
    /// The seed from which commands are generated.
    pub(super) script_seed: u64,
    variation: u32,
    needs_old_build: bool,
    /// Whether the script asks for more data than the machine's generator usually produces.
    pub(super) is_large: bool,
    /// Whether the builds have returned different results for an entry.
    pub(super) has_changed_result: bool,
    /// The position in the script of the step that is running.
    pub(super) current_step: usize,
    pub(super) evidence: Evidence,
    pub(super) initial_state: String,
    pub(super) replica: CurrentReplica,
    pub(super) events: Vec<Event>,
}

/// The one replica that exists at a time.
#[derive(Default)]
pub(super) struct CurrentReplica {
    node: u8,
    pub(super) is_old: bool,
    pub(super) follows_upgrade: bool,
    /// The index that it has reached, or is applying.
    pub(super) index: u64,
    pub(super) now_ms: u64,
    pub(super) is_recorded: bool,
    /// The first write that fails, counted from the next call, and whether it is the only one.
    next_full_disk: Option<(u32, bool)>,
    /// Whether writes of the current process may fail.
    pub(super) has_full_disk: bool,
    placement: Option<Placement<'static>>,
    start_count: u64,
    last_call: Option<CallKind>,
    is_running: bool,
}

impl<'s, 'h> Session<'s, 'h> {
    pub(super) fn new(hosts: &'s mut Hosts<'h>, script: &Script, conditions: Conditions) -> Self {
        for host in hosts.old.iter_mut().chain([&mut hosts.new]) {
            host.configure(conditions.is_isolated, conditions.is_traced);
        }
        Self {
            hosts,
            conditions,
            script_seed: script.seed,
            variation: script.variation,
            needs_old_build: script.needs_old_build(),
            is_large: script.is_long()
                || script.steps.iter().filter_map(Step::commit).any(|commit| commit.value_size.is_some()),
            has_changed_result: false,
            current_step: 0,
            evidence: Evidence::default(),
            initial_state: String::new(),
            replica: CurrentReplica::default(),
            events: Vec::with_capacity(2 * script.steps.len()),
        }
    }

    pub(super) fn finish(mut self, script: Script, verdict: Verdict) -> Outcome {
        // After a failure the replica may still hold its files. A second failure would add nothing.
        _ = self.stop();
        // Ending its recording lets the next run reuse the process.
        if self.replica.is_recorded && matches!(verdict, Verdict::Failed(_)) {
            _ = self.host().end_recording(Ending::Exit);
        }
        Outcome { verdict, script, events: self.events, evidence: self.evidence }
    }

    /// The declarations of the current replica's build.
    pub(super) fn declarations(&mut self) -> &Declarations {
        self.host().declarations()
    }

    pub(super) fn allows(&self, exclusion: Exclusion) -> bool {
        self.hosts.new.declarations().allows(exclusion)
            && !(self.conditions.same_clock && exclusion == Exclusion::ClockSkew)
    }

    pub(super) fn last_call(&self) -> CallKind {
        self.replica.last_call.unwrap_or(CallKind::Start)
    }

    /// The declarations of each build in the run, the new one last.
    pub(super) fn all_declarations(&self) -> impl Iterator<Item = &Declarations> {
        self.hosts
            .old
            .iter()
            .filter(|_| self.needs_old_build)
            .chain([&self.hosts.new])
            .map(|host| host.declarations())
    }

    pub(super) fn has_old_build(&self) -> bool {
        self.hosts.old.is_some()
    }

    fn runs_old_build(&self) -> bool {
        self.replica.is_old || self.conditions.only_old_build
    }

    fn host(&mut self) -> &mut dyn Host {
        match (self.runs_old_build(), &mut self.hosts.old) {
            (true, Some(old)) => *old,
            (_, _) => self.hosts.new,
        }
    }

    /// Replaces the current replica with one that has never run.
    pub(super) fn create_replica(&mut self, node: u8, is_old: bool) -> RunResult {
        self.replica = CurrentReplica { node, is_old, now_ms: START_TIME_MS, ..CurrentReplica::default() };
        if self.all_declarations().any(|build| build.durable) {
            self.with_sandbox(|sandbox| sandbox.reset())?;
        }
        Ok(())
    }

    /// Without another zone the replica still gets another process, whose global variables may differ.
    pub(super) fn move_to_other_zone(&mut self) {
        let wants_zone = self.allows(Exclusion::TimeZones) && !self.conditions.same_zone;
        let has_other_zone = wants_zone && self.host().has_other_zone();
        self.replica.placement =
            Some(if has_other_zone { Placement::OtherZone } else { Placement::OtherProcess });
        self.evidence.other_processes += 1;
        self.evidence.other_zones += u64::from(has_other_zone);
        self.evidence.missing_zones += u64::from(wants_zone && !has_other_zone);
        self.record(EventKind::Moved { has_other_zone });
    }

    pub(super) fn plan_full_disk(&mut self, write: u32, is_brief: bool) {
        if self.replica.is_recorded && self.allows(Exclusion::FullDisk) {
            self.replica.next_full_disk = Some((write, is_brief));
            self.record(EventKind::DiskFills { write });
        }
    }

    /// Starts the current replica, at first or again.
    pub(super) fn start(&mut self, event: EventKind, options: CallOptions) -> RunResult<Response> {
        let node = if self.conditions.same_node_id { REFERENCE_NODE } else { self.replica.node };
        let dir = self.declarations().durable.then(|| self.hosts.sandbox.replica_dir());
        let placement = match dir.as_deref().filter(|_| self.replica.is_recorded) {
            Some(dir) => Placement::Recorded { dir, is_first_start: self.replica.start_count == 0 },
            None => self.replica.placement.unwrap_or(Placement::Plain),
        };
        self.host().place(placement).map_err(|reason| skip_disk_faults(&reason))?;
        self.replica.start_count += 1;
        (self.replica.is_running, self.replica.has_full_disk) = (true, false);
        self.record(event);
        self.call(Call::Start { node, dir }, options)
    }

    /// Makes a durable replica release its files. The next start discards any other replica.
    pub(super) fn stop(&mut self) -> RunResult {
        if std::mem::take(&mut self.replica.is_running) && self.declarations().durable {
            self.call(Call::Stop, CallOptions::default())?;
        }
        Ok(())
    }

    pub(super) fn end_process(&mut self) {
        self.replica.is_running = false;
        self.host().end_process();
    }

    /// Does nothing unless the replica is recorded.
    pub(super) fn end_recording(&mut self, ending: Ending) -> RunResult<DiskReport> {
        if !self.replica.is_recorded {
            return Ok(DiskReport::default());
        }
        let report = self.host().end_recording(ending).map_err(|reason| skip_disk_faults(&reason))?;
        self.evidence.full_disks += u64::from(!report.from_failed_write.is_empty());
        for (position, operation) in report.from_failed_write.iter().enumerate() {
            self.record_with_detail(EventKind::MetFullDisk { has_failed: position == 0 }, operation);
        }
        Ok(report)
    }

    /// Makes a call whose random draws depend only on the replica and its index, so that removing other
    /// steps does not change them.
    pub(super) fn call(&mut self, call: Call<'_>, options: CallOptions) -> RunResult<Response> {
        let CurrentReplica { node, start_count, index, .. } = self.replica;
        let process_seed = if self.conditions.same_seed { 0 } else { mix(node.into(), start_count) };
        let run_seed = mix(self.script_seed, self.variation.into());
        self.call_with_seed(call, options, mix(mix(run_seed, process_seed), index))
    }

    /// The response keeps its `error` only if an injected fault explains it.
    pub(super) fn call_with_seed(
        &mut self,
        call: Call<'_>,
        options: CallOptions,
        seed: u64,
    ) -> RunResult<Response> {
        self.replica.last_call = Some(call.kind());
        // Before a restart, the fault is meant for the new process.
        if let Some((write, is_brief)) =
            self.replica.next_full_disk.take_if(|_| call.kind() != CallKind::Stop)
        {
            self.replica.has_full_disk = true;
            self.host().fill_disk(write.saturating_sub(1) as usize, is_brief);
        }
        let request = self.request(call, options, seed);
        let result = self.host().call(&request);
        if self.conditions.is_traced {
            self.trace(result.as_ref().ok());
        }
        let may_exit =
            self.replica.has_full_disk || request.stream_error_at.is_some() || request.interrupt_at.is_some();
        let mut response = match result {
            Err(HostError::Exit(message)) if may_exit => {
                return Ok(Response { error: Some(message), ..Response::default() });
            }
            result => result.map_err(|error| self.host_error(error))?,
        };
        response.crashed &= request.crash.is_some();
        response.interrupted &= request.interrupt_at.is_some();
        response.stream_failed &= request.stream_error_at.is_some();
        if let Some(offset) = request.stream_error_at.filter(|_| response.stream_failed) {
            self.evidence.stream_errors += 1;
            self.record(EventKind::StreamFailed { offset });
        }
        let may_fail = self.replica.has_full_disk || response.stream_failed || response.interrupted;
        if let Some(message) = response.error.take_if(|message| !may_fail || message.contains(DEADLOCK_TEXT))
        {
            return Err(self.fail(Symptom::Error(message)));
        }
        if response.state_too_large
            || response.state.as_ref().is_some_and(|state| state.len() > MAX_STATE_BYTES)
        {
            let limit_mib = MAX_STATE_BYTES >> 20;
            return Err(
                self.host_error(HostError::TooLarge(format!("a state exceeds the limit of {limit_mib} MiB")))
            );
        }
        Ok(response)
    }

    /// Leaves out the faults that the machine does not support. A saved script may have them.
    fn request<'a>(&mut self, call: Call<'a>, options: CallOptions, seed: u64) -> Request<'a> {
        let may_crash = options.crash_at > 0 && self.declarations().durable && !self.replica.is_recorded;
        let has_stream = matches!(call, Call::Persist | Call::Restore { .. }) && self.declarations().streams;
        Request {
            call,
            now_ms: self.replica.now_ms,
            seed: seed & SEED_MASK,
            crash: may_crash.then(|| Crash { at: options.crash_at, dir: self.hosts.sandbox.image_dir() }),
            interrupt_at: options.interrupt_at.filter(|_| !may_crash && self.declarations().interruptible),
            stream_error_at: options
                .stream_error_at
                .filter(|_| has_stream && self.allows(Exclusion::StreamErrors)),
            skip_state: options.skips_state,
        }
    }

    fn host_error(&mut self, error: HostError) -> Box<Verdict> {
        self.replica.is_running = false;
        match error {
            HostError::Hang(message) => self.fail(Symptom::Hang(message)),
            HostError::Exit(message) => self.fail(Symptom::Exit(message)),
            HostError::Protocol(message) => self.fail(Symptom::Protocol(message)),
            HostError::TooLarge(message) if self.is_large => Box::new(Verdict::Skipped(format!(
                "some runs with long logs or large values, because {message}"
            ))),
            HostError::TooLarge(message) => Box::new(Verdict::Aborted(format!(
                "{message}; generate less data, or report a hash in place of a large field"
            ))),
            HostError::Aborted(reason) => Box::new(Verdict::Aborted(reason)),
        }
    }

    /// Unwraps a field that the response to the last call must have.
    pub(super) fn required<T>(&self, field: Option<T>, description: &str) -> RunResult<T> {
        field.ok_or_else(|| self.fail(Symptom::Protocol(format!("the response needs {description}"))))
    }

    pub(super) fn fail(&self, symptom: Symptom) -> Box<Verdict> {
        let failure = Failure {
            symptom,
            node: self.replica.node,
            index: self.replica.index,
            call: self.last_call(),
            hazard: None,
            is_on_old_build: self.replica.is_old,
            follows_upgrade: self.replica.follows_upgrade,
            initial_state: self.initial_state.clone(),
        };
        // What the old build does with data from the new one is for the new one to answer for.
        Box::new(if self.conditions.only_old_build || self.replica.is_old && !self.replica.follows_upgrade {
            Verdict::OldBuildFailed(failure)
        } else {
            Verdict::Failed(failure)
        })
    }

    pub(super) fn check_invariant(&self, response: &mut Response) -> RunResult {
        response.invariant.take().map_or(Ok(()), |message| Err(self.fail(Symptom::Invariant(message))))
    }

    pub(super) fn wait(&mut self, ms: u64) {
        self.replica.now_ms = self.replica.now_ms.saturating_add(ms);
        self.record(EventKind::Waited { ms });
    }

    pub(super) fn sleep(&mut self) {
        self.hosts.sandbox.sleep();
        self.record(EventKind::Slept);
    }

    pub(super) fn with_sandbox<T>(
        &mut self,
        work: impl FnOnce(&mut dyn Sandbox) -> io::Result<T>,
    ) -> RunResult<T> {
        work(self.hosts.sandbox).map_err(|error| {
            let reason =
                format!("cannot copy a replica's files: {error}; set TMPDIR to a folder with free space");
            Box::new(Verdict::Aborted(reason))
        })
    }

    /// Records an event. Call this before the machine is called, so that a failing call is included.
    pub(super) fn record(&mut self, kind: EventKind) {
        self.record_with_detail(kind, "");
    }

    pub(super) fn record_with_detail(&mut self, kind: EventKind, detail: &str) {
        let (node, is_old) = (self.replica.node, self.replica.is_old);
        self.events.push(Event {
            node,
            is_old,
            kind,
            step: self.current_step,
            detail: detail.to_owned(),
            state: None,
            results: Vec::new(),
            output: String::new(),
        });
    }

    /// Adds to the last event what became known only from its response.
    pub(super) fn amend_event(&mut self, kind: EventKind) {
        self.events.last_mut().into_iter().for_each(|event| event.kind = kind);
    }

    fn trace(&mut self, response: Option<&Response>) {
        let output = self.host().take_output();
        let Some(event) = self.events.last_mut() else { return };
        event.output += &output;
        if let Some(response) = response.filter(|response| response.state.is_some()) {
            (event.state, event.results) = (response.state.clone(), response.results.clone());
        }
    }
}

fn skip_disk_faults(reason: &str) -> Box<Verdict> {
    Box::new(Verdict::Skipped(format!(
        "missing fsyncs and full disks; the recorder cannot follow the machine: {reason}"
    )))
}

/// A seed for a request, derived from two numbers.
pub(super) fn request_seed(a: u64, b: u64) -> u64 {
    mix(a, b) & SEED_MASK
}
