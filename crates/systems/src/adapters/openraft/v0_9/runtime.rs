//! openraft 0.9's `AsyncRuntime`, on the simulator's executor.

use super::executor::{self, Instant, SeededRng};
use openraft::{AsyncRuntime, OptionalSend, TokioRuntime};
use std::time::Duration;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Runtime;

impl AsyncRuntime for Runtime {
    executor::tasks_and_timers!();

    type OneshotSender<T: OptionalSend> = <TokioRuntime as AsyncRuntime>::OneshotSender<T>;
    type OneshotReceiver<T: OptionalSend> = <TokioRuntime as AsyncRuntime>::OneshotReceiver<T>;
    type OneshotReceiverError = <TokioRuntime as AsyncRuntime>::OneshotReceiverError;

    fn oneshot<T: OptionalSend>() -> (Self::OneshotSender<T>, Self::OneshotReceiver<T>) {
        TokioRuntime::oneshot()
    }
}

impl openraft::Instant for Instant {
    fn now() -> Self {
        Self::now()
    }
}

impl rand_core::RngCore for SeededRng {
    fn next_u32(&mut self) -> u32 {
        Self::draw() as u32
    }

    fn next_u64(&mut self) -> u64 {
        Self::draw()
    }

    fn fill_bytes(&mut self, bytes: &mut [u8]) {
        Self::fill(bytes);
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), rand_core::Error> {
        Self::fill(bytes);
        Ok(())
    }
}
