//! openraft 0.10's `AsyncRuntime`, on the simulator's executor.

use super::executor::{self, Instant, SeededRng};
use super::openraft::{self, AsyncRuntime, OptionalSend, TokioRuntime};
use super::watch::OrderedWatch;
use std::convert::Infallible;
use std::time::Duration;

#[derive(Clone, Copy, Debug)]
pub struct Runtime;

impl AsyncRuntime for Runtime {
    executor::tasks_and_timers!();

    // These three of Tokio's primitives wake their tasks in order, and need no runtime.
    type Mpsc = <TokioRuntime as AsyncRuntime>::Mpsc;
    type Oneshot = <TokioRuntime as AsyncRuntime>::Oneshot;
    type Mutex<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::Mutex<T>;
    type Watch = OrderedWatch;

    fn new(_threads: usize) -> Self {
        Self
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, _: F) -> T {
        unreachable!("only the simulator advances time, and a node never blocks on a future")
    }
}

impl openraft::Instant for Instant {
    fn now() -> Self {
        Self::now()
    }

    fn checked_add(&self, duration: Duration) -> Option<Self> {
        self.0.checked_add(duration.as_nanos().try_into().ok()?).map(Self)
    }

    fn checked_sub(&self, duration: Duration) -> Option<Self> {
        self.0.checked_sub(duration.as_nanos().try_into().ok()?).map(Self)
    }
}

impl rand_core_0_10::TryRng for SeededRng {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        Ok(Self::draw() as u32)
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        Ok(Self::draw())
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        Self::fill(bytes);
        Ok(())
    }
}
