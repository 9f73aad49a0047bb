//! Runs the asynchronous driver as a [`Machine`].

use super::driver::Driver;
use super::spec::OpenraftSpec;
use crate::client::env::Env;
use crate::client::machine::{BoxError, Machine, Snapshot, short_type_name};
use crate::declarations::Exclusion;
use crate::protocol::Entry;
use crate::random::Random;
use std::cell::RefCell;
use std::fmt::{self, Debug};
use std::rc::Rc;
use std::slice;
use tokio::runtime::{Builder, Runtime};
use tokio::task::LocalSet;

/// The [`Machine`] for an [`OpenraftSpec`].
pub struct Openraft<S: OpenraftSpec>(Rc<Replica<S>>);

/// What the machine shares with its pending snapshot.
struct Replica<S: OpenraftSpec> {
    /// Declared before the runtime, so that it is dropped while its tasks still exist.
    driver: RefCell<Driver<S>>,
    /// A single-threaded build of openraft spawns local tasks.
    tasks: LocalSet,
    runtime: Runtime,
}

impl<S: OpenraftSpec> Replica<S> {
    fn run<T>(&self, work: impl AsyncFnOnce(&mut Driver<S>) -> T) -> T {
        self.tasks.block_on(&self.runtime, work(&mut self.driver.borrow_mut()))
    }
}

impl<S: OpenraftSpec> Debug for Openraft<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.run(async |driver| {
            let state = driver.build.alongside(driver.spec.state(&driver.machine)).await;
            // The first membership arrives with the first command, which would seem to change the state.
            let changed_at =
                driver.membership.log_id().as_ref().map(|id| id.index).filter(|index| *index > 0);
            let membership = changed_at.map(|index| (index, driver.membership.membership()));
            f.debug_struct("Openraft")
                .field("last_applied", &driver.applied.as_ref().map_or(0, |id| id.index))
                .field("last_membership", &membership)
                .field("state", &state)
                .finish()
        })
    }
}

impl<S: OpenraftSpec> Machine for Openraft<S> {
    const DURABLE: bool = S::DURABLE;
    const DEDUPLICATES: bool = S::DEDUPLICATES;
    const ROLLING_UPGRADES: bool = S::ROLLING_UPGRADES;
    const ROLLBACKS: bool = S::ROLLBACKS;
    const EXCLUDES: &'static [Exclusion] = S::EXCLUDES;
    const CONFIGURATIONS: bool = true;
    const FILLS_GAPS: bool = true;

    fn name() -> String {
        short_type_name::<S::StateMachine>()
    }

    fn start(env: &Env) -> Self {
        let runtime = Builder::new_current_thread().enable_all().build().expect("cannot start Tokio");
        let tasks = LocalSet::new();
        let driver = RefCell::new(or_fail(tasks.block_on(&runtime, Driver::start(env))));
        Self(Rc::new(Replica { driver, tasks, runtime }))
    }

    fn command(&self, random: &mut Random) -> Vec<u8> {
        let command = self.0.run(async |driver| driver.spec.command(&driver.machine, random).await);
        or_fail(S::encode(&command).map_err(|error| format!("cannot encode the command: {error}").into()))
    }

    fn describe(command: &[u8]) -> Option<String> {
        // JSON describes itself.
        let is_binary = !command.starts_with(b"{");
        serde_json::to_string(&is_binary.then(|| S::decode(command).ok())??).ok()
    }

    fn apply(&mut self, entry: &Entry) -> impl Debug {
        DebugText(self.apply_batch(slice::from_ref(entry)).concat())
    }

    fn apply_batch(&mut self, entries: &[Entry]) -> Vec<String> {
        or_fail(self.0.run(async |driver| driver.apply(entries).await))
    }

    fn snapshot(&mut self) -> Snapshot {
        or_fail(self.0.run(Driver::begin_snapshot));
        let replica = Rc::clone(&self.0);
        Snapshot::later(move || or_fail(replica.run(Driver::finish_snapshot)))
    }

    fn restore(&mut self, data: &[u8]) -> Result<(), BoxError> {
        self.0.run(async |driver| driver.install(data).await)
    }

    fn state(&self) -> impl Debug {
        self
    }

    fn invariant(&self) -> Result<(), String> {
        self.0.run(async |driver| driver.build.alongside(driver.spec.invariant(&driver.machine)).await)
    }

    fn applied(&self) -> Option<u64> {
        S::DURABLE.then(|| self.0.driver.borrow().applied.as_ref().map_or(0, |id| id.index))
    }
}

/// Fails the run on an error. Unlike `panic!`, this reports no location, which would be in the adapter.
fn or_fail<T>(result: Result<T, BoxError>) -> T {
    result.unwrap_or_else(|error| std::panic::resume_unwind(Box::new(error.to_string())))
}

/// Text that is already `Debug` output.
struct DebugText(String);

impl Debug for DebugText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
