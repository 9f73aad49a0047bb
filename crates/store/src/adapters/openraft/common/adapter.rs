//! Runs the asynchronous driver as a [`Store`].

use super::driver::Driver;
use super::spec::OpenraftSpec;
use crate::client::store::{BoxError, Store};
use crate::protocol::{Entry, Limits, Loaded, Part};
use std::fmt::{self, Debug};
use std::path::Path;
use tokio::runtime::{Builder, Runtime};

/// The [`Store`] for an [`OpenraftSpec`]. A vote must be durable when `save_vote` returns, and entries when
/// `append` calls its callback. It also checks that `get_log_state` agrees with the writes and the entries.
pub struct Openraft<S: OpenraftSpec> {
    /// `None` only while the store is closed.
    driver: Option<Driver<S>>,
    /// Each store has its own, so that none of its tasks outlives it.
    runtime: Runtime,
}

impl<S: OpenraftSpec> Openraft<S> {
    fn run<T>(
        &mut self,
        call: impl AsyncFnOnce(&mut Driver<S>) -> Result<T, BoxError>,
    ) -> Result<T, BoxError> {
        self.runtime.block_on(call(self.driver.as_mut().ok_or("the store is closed")?))
    }
}

impl<S: OpenraftSpec> Debug for Openraft<S> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Openraft").finish_non_exhaustive()
    }
}

impl<S: OpenraftSpec> Drop for Openraft<S> {
    fn drop(&mut self) {
        // The store's destructor may need the runtime.
        let _context = self.runtime.enter();
        self.driver = None;
    }
}

impl<S: OpenraftSpec> Store for Openraft<S> {
    const PARTS: &[Part] = &[Part::Vote, Part::Log];
    const DETECTS_CORRUPTION: bool = S::DETECTS_CORRUPTION;
    const LIMITS: Limits = S::LIMITS;
    const READS: bool = true;
    const LATE_COMPACTIONS: Option<bool> = Some(false);
    // The driver decides whether to purge again, as `get_initial_state` does.
    const COMPACTS_AFTER_OPEN: Option<bool> = Some(true);

    fn name() -> String {
        whitewater_machine::internal::short_type_name::<S>()
    }

    fn open(dir: &Path) -> Result<(Self, Loaded), BoxError> {
        // `block_in_place` panics on a current-thread runtime.
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let (driver, loaded) = runtime.block_on(Driver::open(dir))?;
        Ok((Self { driver: Some(driver), runtime }, loaded))
    }

    fn vote(&mut self, term: u64, vote: u64) -> Result<(), BoxError> {
        self.run(async |driver| driver.vote(term, vote).await)
    }

    fn append(&mut self, entries: &[Entry]) -> Result<(), BoxError> {
        self.run(async |driver| driver.append(entries).await)
    }

    fn truncate(&mut self, index: u64) -> Result<(), BoxError> {
        self.run(async |driver| driver.truncate(index).await)
    }

    fn compact(&mut self, index: u64, term: u64) -> Result<(), BoxError> {
        self.run(async |driver| driver.purge(index, term).await)
    }

    fn read_back(&mut self, first: u64, last: u64) -> Result<Vec<Entry>, BoxError> {
        self.run(async |driver| driver.read(first, last).await)
    }

    fn sync(&mut self) -> Result<(), BoxError> {
        self.run(async |driver| driver.log.await_flushes().await)
    }

    fn close(mut self) -> Result<(), BoxError> {
        let driver = self.driver.take().ok_or("the store is closed")?;
        self.runtime.block_on(driver.log.close())
    }
}
