//! The asynchronous runtime that openraft runs on here: one thread, the time of the simulated node, and random numbers
//! from the seed.
//!
//! openraft reaches its runtime through functions without a receiver, such as `spawn` and `now`. So the executor of the
//! node that is running stands in a thread-local variable, from [`Executor::enter`] until the guard is dropped.
//!
//! Tasks run in the order in which they were woken. Sleeps end one at a time, in the order of their deadlines, and only
//! when no task has anything to do. So no task ever finds two of the things that it waits for at once, and the random
//! choice that `tokio::select!` would make then never happens.

use openraft::async_runtime::AsyncRuntime;
use openraft::{OptionalSend, TokioRuntime};
use rand_core::{RngCore, impls};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::future::Future;
use std::ops::{Add, AddAssign, Sub, SubAssign};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;
use whitewater_check::types::Nanos;
use whitewater_scenario::chance;

thread_local! {
    static RUNNING: RefCell<Option<Rc<Executor>>> = const { RefCell::new(None) };
}

type Task = Pin<Box<dyn Future<Output = ()>>>;
type Woken = Arc<Mutex<VecDeque<u64>>>;

/// Runs the tasks of one node.
pub(super) struct Executor {
    now: Cell<Nanos>,
    luck: u64,
    draws: Cell<u64>,
    /// The number of the next task or sleep.
    next: Cell<u64>,
    tasks: RefCell<BTreeMap<u64, Task>>,
    woken: Woken,
    /// The sleeps that have not ended, with the waker of the task that waits.
    sleeps: RefCell<BTreeMap<(Nanos, u64), Waker>>,
}

impl Executor {
    /// An executor without tasks. `luck` is the source of its random numbers.
    pub(super) fn new(luck: u64) -> Rc<Self> {
        Rc::new(Self {
            now: Cell::new(0),
            luck,
            draws: Cell::new(0),
            next: Cell::new(0),
            tasks: RefCell::default(),
            woken: Woken::default(),
            sleeps: RefCell::default(),
        })
    }

    /// Makes this the executor of the thread, at the time `now`.
    pub(super) fn enter(self: &Rc<Self>, now: Nanos) -> Entered {
        self.now.set(now);
        Entered(RUNNING.replace(Some(Rc::clone(self))))
    }

    /// Adds a task. It starts when [`Executor::run`] comes to it.
    pub(super) fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        let number = self.number();
        self.tasks.borrow_mut().insert(number, Box::pin(task));
        wake(&self.woken, number);
    }

    /// Runs all tasks until each of them waits for a message or for a later time.
    pub(super) fn run(&self) {
        loop {
            while let Some(number) = self.next_woken() {
                self.poll(number);
            }
            let due = self.next_deadline().is_some_and(|deadline| deadline <= self.now.get());
            let Some((_, waker)) = due.then(|| self.sleeps.borrow_mut().pop_first()).flatten() else {
                return;
            };
            waker.wake();
        }
    }

    /// When the next sleep ends, by the clock of the node.
    pub(super) fn next_deadline(&self) -> Option<Nanos> {
        self.sleeps.borrow().first_key_value().map(|(&(deadline, _), _)| deadline)
    }

    /// Drops all tasks. They hold the executor, which would otherwise never be freed.
    pub(super) fn clear(&self) {
        let tasks = self.tasks.take();
        drop(tasks);
        self.tasks.take();
    }

    fn poll(&self, number: u64) {
        // A task that has ended may be woken once more.
        let Some(mut task) = self.tasks.borrow_mut().remove(&number) else { return };
        let waker = Waker::from(Arc::new(TaskWaker { number, woken: Arc::clone(&self.woken) }));
        if task.as_mut().poll(&mut Context::from_waker(&waker)).is_pending() {
            self.tasks.borrow_mut().insert(number, task);
        }
    }

    fn next_woken(&self) -> Option<u64> {
        self.woken.lock().unwrap_or_else(PoisonError::into_inner).pop_front()
    }

    fn number(&self) -> u64 {
        self.next.replace(self.next.get() + 1)
    }
}

impl fmt::Debug for Executor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Executor").field("now", &self.now).finish_non_exhaustive()
    }
}

/// Gives the thread back to the executor that it had before.
pub(super) struct Entered(Option<Rc<Executor>>);

impl Drop for Entered {
    fn drop(&mut self) {
        RUNNING.set(self.0.take());
    }
}

fn running() -> Rc<Executor> {
    RUNNING.with_borrow(Clone::clone).expect("openraft runs only while its node handles an event")
}

struct TaskWaker {
    number: u64,
    woken: Woken,
}

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        wake(&self.woken, self.number);
    }
}

fn wake(woken: &Woken, number: u64) {
    let mut woken = woken.lock().unwrap_or_else(PoisonError::into_inner);
    if !woken.contains(&number) {
        woken.push_back(number);
    }
}

/// The runtime in the form in which openraft asks for it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Runtime;

impl AsyncRuntime for Runtime {
    type JoinError = JoinError;
    type JoinHandle<T: OptionalSend + 'static> = JoinHandle<T>;
    type Sleep = Sleep;
    type Instant = Instant;
    type TimeoutError = Elapsed;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = Timeout<T>;
    type ThreadLocalRng = Luck;
    type OneshotSender<T: OptionalSend> = <TokioRuntime as AsyncRuntime>::OneshotSender<T>;
    type OneshotReceiver<T: OptionalSend> = <TokioRuntime as AsyncRuntime>::OneshotReceiver<T>;
    type OneshotReceiverError = <TokioRuntime as AsyncRuntime>::OneshotReceiverError;

    fn spawn<T>(future: T) -> JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        let (sender, receiver) = Self::oneshot();
        running().spawn(async move {
            use openraft::async_runtime::AsyncOneshotSendExt;
            // The other end is gone if no task waits for the result.
            let _ = sender.send(future.await);
        });
        JoinHandle(receiver)
    }

    fn sleep(duration: Duration) -> Sleep {
        Self::sleep_until(<Instant as openraft::Instant>::now() + duration)
    }

    fn sleep_until(deadline: Instant) -> Sleep {
        let executor = running();
        let key = (deadline.0, executor.number());
        Sleep { executor, key, begun: false }
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(duration: Duration, future: F) -> Timeout<F> {
        Timeout { future: Box::pin(future), sleep: Self::sleep(duration) }
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(deadline: Instant, future: F) -> Timeout<F> {
        Timeout { future: Box::pin(future), sleep: Self::sleep_until(deadline) }
    }

    fn is_panic(_: &JoinError) -> bool {
        // A panic of a task is a panic of the whole node here.
        false
    }

    fn thread_rng() -> Luck {
        Luck(running())
    }

    fn oneshot<T: OptionalSend>() -> (Self::OneshotSender<T>, Self::OneshotReceiver<T>) {
        TokioRuntime::oneshot()
    }
}

/// The time on the clock of the node that runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Instant(Nanos);

impl openraft::Instant for Instant {
    fn now() -> Self {
        Self(running().now.get())
    }
}

impl Add<Duration> for Instant {
    type Output = Self;

    fn add(self, duration: Duration) -> Self {
        Self(self.0.saturating_add(duration.as_nanos() as Nanos))
    }
}

impl AddAssign<Duration> for Instant {
    fn add_assign(&mut self, duration: Duration) {
        *self = *self + duration;
    }
}

impl Sub<Duration> for Instant {
    type Output = Self;

    fn sub(self, duration: Duration) -> Self {
        Self(self.0.saturating_sub(duration.as_nanos() as Nanos))
    }
}

impl SubAssign<Duration> for Instant {
    fn sub_assign(&mut self, duration: Duration) {
        *self = *self - duration;
    }
}

impl Sub for Instant {
    type Output = Duration;

    fn sub(self, earlier: Self) -> Duration {
        Duration::from_nanos(self.0.saturating_sub(earlier.0))
    }
}

/// Waits until a moment has come.
#[derive(Debug)]
pub struct Sleep {
    executor: Rc<Executor>,
    key: (Nanos, u64),
    /// True once a task waits for it. From then on it is over when the executor no longer lists it.
    begun: bool,
}

impl Future for Sleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let mut sleeps = self.executor.sleeps.borrow_mut();
        if self.begun && !sleeps.contains_key(&self.key) {
            return Poll::Ready(());
        }
        sleeps.insert(self.key, context.waker().clone());
        drop(sleeps);
        self.begun = true;
        Poll::Pending
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        self.executor.sleeps.borrow_mut().remove(&self.key);
    }
}

/// A future that ends with [`Elapsed`] if it takes too long.
pub struct Timeout<F> {
    future: Pin<Box<F>>,
    sleep: Sleep,
}

impl<F> fmt::Debug for Timeout<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Timeout").field("sleep", &self.sleep).finish_non_exhaustive()
    }
}

impl<F: Future> Future for Timeout<F> {
    type Output = Result<F::Output, Elapsed>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        if let Poll::Ready(output) = self.future.as_mut().poll(context) {
            return Poll::Ready(Ok(output));
        }
        Pin::new(&mut self.sleep).poll(context).map(|()| Err(Elapsed))
    }
}

/// The error of a future that took too long.
#[derive(Clone, Copy, Debug)]
pub struct Elapsed;

impl fmt::Display for Elapsed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("timed out")
    }
}

/// Waits for the result of a task.
pub struct JoinHandle<T: OptionalSend + 'static>(<Runtime as AsyncRuntime>::OneshotReceiver<T>);

impl<T: OptionalSend + 'static> fmt::Debug for JoinHandle<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JoinHandle")
    }
}

impl<T: OptionalSend + 'static> Future for JoinHandle<T> {
    type Output = Result<T, JoinError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0).poll(context).map_err(|_| JoinError)
    }
}

/// The error of a task that was dropped before it ended.
#[derive(Clone, Copy, Debug)]
pub struct JoinError;

impl fmt::Display for JoinError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the task was dropped")
    }
}

/// The random numbers of the node that runs.
#[derive(Debug)]
pub struct Luck(Rc<Executor>);

impl RngCore for Luck {
    fn next_u32(&mut self) -> u32 {
        (self.next_u64() >> 32) as u32
    }

    fn next_u64(&mut self) -> u64 {
        let draw = self.0.draws.get() + 1;
        self.0.draws.set(draw);
        chance::mix(self.0.luck, draw)
    }

    fn fill_bytes(&mut self, bytes: &mut [u8]) {
        impls::fill_bytes_via_next(self, bytes);
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), rand_core::Error> {
        self.fill_bytes(bytes);
        Ok(())
    }
}
