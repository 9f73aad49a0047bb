//! Makes the calls of one run, records its events, and turns bad responses into failures.

use crate::engine::evidence::Evidence;
use crate::engine::host::{Host, HostError, Hosts, Sandbox};
use crate::engine::outcome::{Event, EventKind, Failure, Outcome, Symptom, Verdict};
use crate::engine::script::{REFERENCE_NODE, Script};
use crate::protocol::{Call, CallKind, Crash, Declarations, MAX_STATE_BYTES, Request, Response};
use crate::random::mix;
use std::io;

/// The time at which every replica's clock starts: 2025-01-01, in Unix milliseconds.
const START_TIME_MS: u64 = 1_735_689_600_000;

/// Seeds in requests are below 2^53, so that every JSON reader keeps them exact.
const SEED_MASK: u64 = (1 << 53) - 1;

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
    /// Experiment: every start gets a new process.
    pub is_isolated: bool,
    /// Experiment: the old build runs every replica.
    pub only_old_build: bool,
}

/// The state of a run that is not specific to the reference or to the other replicas.
pub(super) struct Session<'s, 'h> {
    hosts: &'s mut Hosts<'h>,
    pub(super) conditions: Conditions,
    /// The seed from which commands are generated.
    pub(super) script_seed: u64,
    variation: u32,
    needs_old_build: bool,
    /// The position in the script of the step that is running.
    pub(super) current_step: usize,
    pub(super) evidence: Evidence,
    pub(super) initial_state: String,
    pub(super) replica: CurrentReplica,
    events: Vec<Event>,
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
        Outcome { verdict, script, events: self.events, evidence: self.evidence }
    }

    /// The declarations of the current replica's build.
    pub(super) fn declarations(&mut self) -> &Declarations {
        self.host().declarations()
    }

    /// The declarations of each build in the run.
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

    /// Replaces the current replica with one that has never run, and starts it.
    pub(super) fn start_replica(&mut self, node: u8, is_old: bool) -> RunResult<Response> {
        self.replica = CurrentReplica { node, is_old, now_ms: START_TIME_MS, ..CurrentReplica::default() };
        if self.all_declarations().any(|build| build.durable) {
            self.with_sandbox(|sandbox| sandbox.reset())?;
        }
        self.start(EventKind::Started, 0)
    }

    /// Starts the current replica, at first or again.
    pub(super) fn start(&mut self, event: EventKind, crash_at: u32) -> RunResult<Response> {
        let node = if self.conditions.same_node_id { REFERENCE_NODE } else { self.replica.node };
        let dir = self.declarations().durable.then(|| self.hosts.sandbox.replica_dir());
        self.replica.start_count += 1;
        self.replica.is_running = true;
        self.record(event);
        self.call(Call::Start { node, dir }, crash_at)
    }

    /// Makes a durable replica release its files. The next start discards any other replica.
    pub(super) fn stop(&mut self) -> RunResult {
        if std::mem::take(&mut self.replica.is_running) && self.declarations().durable {
            self.call(Call::Stop, 0)?;
        }
        Ok(())
    }

    /// Makes a call whose random draws depend only on the replica and its index, so that removing other
    /// steps does not change them.
    pub(super) fn call(&mut self, call: Call<'_>, crash_at: u32) -> RunResult<Response> {
        let CurrentReplica { node, start_count, index, .. } = self.replica;
        let process_seed = if self.conditions.same_seed { 0 } else { mix(node.into(), start_count) };
        let run_seed = mix(self.script_seed, self.variation.into());
        self.call_with_seed(call, crash_at, mix(mix(run_seed, process_seed), index))
    }

    pub(super) fn call_with_seed(&mut self, call: Call<'_>, crash_at: u32, seed: u64) -> RunResult<Response> {
        let kind = call.kind();
        let may_crash = crash_at > 0 && self.declarations().durable;
        let crash = may_crash.then(|| Crash { at: crash_at, dir: self.hosts.sandbox.image_dir() });
        let request = Request { call, now_ms: self.replica.now_ms, seed: seed & SEED_MASK, crash };
        self.replica.last_call = Some(kind);
        let result = self.host().call(&request);
        if self.conditions.is_traced {
            self.trace(result.as_ref().ok());
        }
        let mut response = result.map_err(|error| self.host_error(error))?;
        response.crashed &= may_crash;
        match (response.error.take(), &response.state) {
            (Some(message), _) => Err(self.fail(Symptom::Error(message))),
            (None, state)
                if response.state_too_large || state.as_ref().is_some_and(|s| s.len() > MAX_STATE_BYTES) =>
            {
                let limit_mib = MAX_STATE_BYTES >> 20;
                Err(self
                    .host_error(HostError::TooLarge(format!("a state exceeds the limit of {limit_mib} MiB"))))
            }
            (None, _) => Ok(response),
        }
    }

    fn host_error(&mut self, error: HostError) -> Box<Verdict> {
        self.replica.is_running = false;
        match error {
            HostError::Hang(message) => self.fail(Symptom::Hang(message)),
            HostError::Exit(message) => self.fail(Symptom::Exit(message)),
            HostError::Protocol(message) => self.fail(Symptom::Protocol(message)),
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
            call: self.replica.last_call.unwrap_or(CallKind::Start),
            follows_upgrade: self.replica.follows_upgrade,
            initial_state: self.initial_state.clone(),
        };
        Box::new(if self.runs_old_build() {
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
        let (node, is_old) = (self.replica.node, self.replica.is_old);
        self.events.push(Event {
            node,
            is_old,
            kind,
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

/// A seed for a request, derived from two numbers.
pub(super) fn request_seed(a: u64, b: u64) -> u64 {
    mix(a, b) & SEED_MASK
}
