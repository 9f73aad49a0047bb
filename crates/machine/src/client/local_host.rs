//! Answers requests with a [`Machine`] in this process.

use crate::client::env::Env;
use crate::client::machine::{Machine, PersistFn, SnapshotContent};
use crate::client::panics;
use crate::declarations::{CURRENT_REVISION, Declarations, Exclusion};
use crate::engine::host::{Host, HostError};
use crate::protocol::{Bytes, Call, MAX_STATE_BYTES, Request, Response};
use crate::random::Random;
use std::fmt::{self, Write};

/// Hosts the replicas of a Rust machine, one at a time.
pub struct LocalHost<M> {
    declarations: Declarations,
    replica: Option<Replica<M>>,
    /// The length of the last state, which is a good guess for the next.
    state_len: usize,
}

struct Replica<M> {
    /// Declared before the machine, so that it is dropped first: it may use the machine's files.
    pending_snapshot: Option<PersistFn>,
    machine: M,
    env: Env,
}

impl<M: Machine> Default for LocalHost<M> {
    fn default() -> Self {
        let declarations = Declarations {
            name: M::name(),
            durable: M::DURABLE,
            closes: true,
            saved_calls: true,
            revision: Some(CURRENT_REVISION),
            leadership: M::LEADERSHIP,
            interruptible: M::INTERRUPTIBLE,
            rolling_upgrades: M::ROLLING_UPGRADES,
            rollbacks: M::ROLLBACKS,
            excludes: M::EXCLUDES
                .iter()
                .copied()
                .chain(M::FILLS_GAPS.then_some(Exclusion::LargeIndexes))
                .collect(),
            deduplicates: M::DEDUPLICATES,
            no_snapshots: !M::SNAPSHOTS,
            configurations: M::CONFIGURATIONS,
            consecutive_indexes: M::CONSECUTIVE_INDEXES,
            ..Declarations::default()
        };
        Self { declarations, replica: None, state_len: 0 }
    }
}

impl<M> fmt::Debug for LocalHost<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LocalHost").field("declarations", &self.declarations).finish_non_exhaustive()
    }
}

impl<M: Machine> Host for LocalHost<M> {
    fn declarations(&self) -> &Declarations {
        &self.declarations
    }

    fn call(&mut self, request: &Request<'_>) -> Result<Response, HostError> {
        Ok(self.respond(request))
    }
}

impl<M: Machine> LocalHost<M> {
    pub(super) fn respond(&mut self, request: &Request<'_>) -> Response {
        let mut response = Response { reply: request.call.kind().name().into(), ..Response::default() };
        let result = panics::catch_panic(|| self.handle(request, &mut response)).and_then(|result| result);
        response.interrupted = self.replica.as_ref().is_some_and(|replica| replica.env.is_stopping());
        if let Err(message) = result {
            response.error = Some(message);
            // A broken machine may panic again when it is dropped, which must not be blamed on the next run.
            _ = panics::catch_panic(|| self.replica = None);
        }
        response
    }

    fn handle(&mut self, request: &Request<'_>, response: &mut Response) -> Result<(), String> {
        match (&request.call, &self.replica) {
            (Call::Start { node, dir }, _) => {
                self.replica = None;
                let env = Env::new(*node, dir.clone());
                env.begin_call(request);
                self.replica = Some(Replica { pending_snapshot: None, machine: M::start(&env), env });
            }
            (Call::Stop, _) => {
                self.replica = None;
                return Ok(());
            }
            (_, Some(replica)) => replica.env.begin_call(request),
            (_, None) => {}
        }
        let replica = self.replica.as_mut().ok_or("no replica is running")?;
        replica.perform(request, response)?;
        response.crashed = replica.env.end_call();
        let has_snapshot = response.data.is_some() || matches!(request.call, Call::Restore { .. });
        if M::DURABLE && has_snapshot && !replica.env.is_stopping() {
            response.applied = replica.machine.applied();
        }
        let has_state = matches!(
            request.call,
            Call::Start { .. } | Call::Apply { .. } | Call::Restore { .. } | Call::Lead { .. }
        );
        if has_state && !request.skip_state && !replica.env.is_stopping() {
            let mut text = LimitedText(String::with_capacity(self.state_len + self.state_len / 4));
            response.state_too_large = write!(text, "{:?}", replica.machine.state()).is_err();
            self.state_len = text.0.len();
            response.state = (!response.state_too_large).then_some(text.0);
            response.invariant = replica.machine.invariant().err();
        }
        Ok(())
    }
}

impl<M: Machine> Replica<M> {
    fn perform(&mut self, request: &Request<'_>, response: &mut Response) -> Result<(), String> {
        match request.call {
            Call::Start { .. } => response.applied = self.machine.applied(),
            Call::Generate { client, serial, run_seed, upgrading, value_size } => {
                let mut random = Random::new(request.seed);
                (random.client, random.serial) = (client, serial);
                (random.run_seed, random.now_ms) = (run_seed, request.now_ms);
                (random.is_upgrading, random.value_size) = (upgrading, value_size);
                let command = self.machine.command(&mut random);
                response.text = M::describe(&command);
                response.command = Some(Bytes(command));
            }
            Call::Apply { ref entries } => {
                response.results = self.machine.apply_batch(entries);
                response.without_result = self.env.take_omitted_results();
            }
            Call::Snapshot => {
                self.pending_snapshot = None;
                match self.machine.snapshot().0 {
                    SnapshotContent::Ready(data) => response.data = Some(Bytes(data)),
                    SnapshotContent::Later(persist) => self.pending_snapshot = Some(persist),
                    SnapshotContent::Declined(reason) => response.declined = Some(reason),
                }
            }
            Call::Persist => response.data = self.pending_snapshot.take().map(|persist| Bytes(persist())),
            Call::Restore { ref data, .. } => {
                self.machine.restore(&data.0).map_err(|error| error.to_string())?
            }
            Call::Lead { leader } => self.machine.lead(leader),
            Call::Stop => {}
        }
        Ok(())
    }
}

/// A string that refuses to grow past the limit for states.
struct LimitedText(String);

impl Write for LimitedText {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        if self.0.len() + text.len() > MAX_STATE_BYTES {
            return Err(fmt::Error);
        }
        self.0.push_str(text);
        Ok(())
    }
}
