//! A deterministic async executor for openraft: one thread, the simulated node's clock, and seeded
//! random numbers.
//!
//! openraft calls its runtime through associated functions such as `spawn` and `now`, so the
//! current node's executor is kept in a thread-local from [`Executor::enter`] until the guard drops.
//!
//! Tasks run in wake order. Sleeps expire one at a time in deadline order, and only when all tasks
//! are idle. A task therefore never finds two of its futures ready at once, and `tokio::select!`
//! never has to choose at random.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::future::Future;
use std::ops::{Add, AddAssign, Sub, SubAssign};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;
use tokio::sync::oneshot;
use whitewater_check::types::Nanos;
use whitewater_scenario::draws;

thread_local! {
    static CURRENT_EXECUTOR: RefCell<Option<Rc<Executor>>> = const { RefCell::new(None) };
}

type Task = Pin<Box<dyn Future<Output = ()>>>;
type ReadyQueue = Arc<Mutex<VecDeque<u64>>>;

/// Runs the tasks of one node.
pub(super) struct Executor {
    now: Cell<Nanos>,
    seed: u64,
    rng_draw_count: Cell<u64>,
    /// The ID for the next task or sleep.
    next_id: Cell<u64>,
    tasks: RefCell<BTreeMap<u64, (Task, Arc<TaskWaker>)>>,
    ready_queue: ReadyQueue,
    /// Wakers of pending sleeps, by deadline and ID.
    sleep_wakers: RefCell<BTreeMap<(Nanos, u64), Waker>>,
}

impl Executor {
    /// Creates an empty executor whose random numbers derive from `seed`.
    pub(super) fn new(seed: u64) -> Rc<Self> {
        Rc::new(Self {
            now: Cell::new(0),
            seed,
            rng_draw_count: Cell::new(0),
            next_id: Cell::new(0),
            tasks: RefCell::default(),
            ready_queue: ReadyQueue::default(),
            sleep_wakers: RefCell::default(),
        })
    }

    /// Installs this executor as the thread's current executor, and sets its clock to `now`.
    pub(super) fn enter(self: &Rc<Self>, now: Nanos) -> EnterGuard {
        self.now.set(now);
        EnterGuard(CURRENT_EXECUTOR.replace(Some(Rc::clone(self))))
    }

    /// Adds a task, which is first polled by [`Executor::run`].
    pub(super) fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        let task_id = self.allocate_id();
        let ready_queue = Arc::clone(&self.ready_queue);
        let waker = Arc::new(TaskWaker { task_id, ready_queue, is_queued: AtomicBool::new(false) });
        waker.wake_by_ref();
        self.tasks.borrow_mut().insert(task_id, (Box::pin(task), waker));
    }

    /// Runs tasks until all are blocked on a message or a future deadline.
    pub(super) fn run(&self) {
        loop {
            while let Some(task_id) = self.pop_ready() {
                self.poll(task_id);
            }
            let is_sleep_due = self.next_deadline().is_some_and(|deadline| deadline <= self.now.get());
            let Some((_, waker)) = is_sleep_due.then(|| self.sleep_wakers.borrow_mut().pop_first()).flatten()
            else {
                return;
            };
            waker.wake();
        }
    }

    /// Returns true if no task has been woken since the last [`Executor::run`].
    pub(super) fn is_idle(&self) -> bool {
        self.ready_queue.lock().unwrap_or_else(PoisonError::into_inner).is_empty()
    }

    /// The earliest sleep deadline, on the node's clock.
    pub(super) fn next_deadline(&self) -> Option<Nanos> {
        self.sleep_wakers.borrow().first_key_value().map(|(&(deadline, _), _)| deadline)
    }

    /// Drops all tasks. Tasks hold references to the executor, so the cycle would otherwise leak.
    pub(super) fn drop_tasks(&self) {
        let tasks = self.tasks.take();
        drop(tasks);
        self.tasks.take();
    }

    fn poll(&self, task_id: u64) {
        // A task may be woken after it has finished and been removed. Ignore such a wake-up.
        let Some((mut task, waker)) = self.tasks.borrow_mut().remove(&task_id) else { return };
        waker.is_queued.store(false, Ordering::Relaxed);
        if task.as_mut().poll(&mut Context::from_waker(&Arc::clone(&waker).into())).is_pending() {
            self.tasks.borrow_mut().insert(task_id, (task, waker));
        }
    }

    fn pop_ready(&self) -> Option<u64> {
        self.ready_queue.lock().unwrap_or_else(PoisonError::into_inner).pop_front()
    }

    fn allocate_id(&self) -> u64 {
        self.next_id.replace(self.next_id.get() + 1)
    }
}

impl fmt::Debug for Executor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Executor").field("now", &self.now).finish_non_exhaustive()
    }
}

/// Restores the thread's previous executor on drop.
pub(super) struct EnterGuard(Option<Rc<Executor>>);

impl Drop for EnterGuard {
    fn drop(&mut self) {
        CURRENT_EXECUTOR.set(self.0.take());
    }
}

fn current_executor() -> Rc<Executor> {
    CURRENT_EXECUTOR.with_borrow(Clone::clone).expect("openraft runs only while its node handles an event")
}

struct TaskWaker {
    task_id: u64,
    ready_queue: ReadyQueue,
    is_queued: AtomicBool,
}

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if !self.is_queued.swap(true, Ordering::Relaxed) {
            self.ready_queue.lock().unwrap_or_else(PoisonError::into_inner).push_back(self.task_id);
        }
    }
}

/// Adds a task to the current node's executor.
pub(super) fn spawn<T: 'static>(future: impl Future<Output = T> + 'static) -> JoinHandle<T> {
    let (sender, receiver) = oneshot::channel();
    current_executor().spawn(async move {
        // The receiver is dropped if no task waits for the result.
        _ = sender.send(future.await);
    });
    JoinHandle(receiver)
}

pub(super) fn sleep(duration: Duration) -> Sleep {
    sleep_until(Instant::now() + duration)
}

pub(super) fn sleep_until(deadline: Instant) -> Sleep {
    let executor = current_executor();
    let deadline_and_id = (deadline.0, executor.allocate_id());
    Sleep { executor, deadline_and_id, is_registered: false }
}

pub(super) fn timeout<F: Future>(duration: Duration, future: F) -> Timeout<F> {
    timeout_at(Instant::now() + duration, future)
}

pub(super) fn timeout_at<F: Future>(deadline: Instant, future: F) -> Timeout<F> {
    Timeout { future: Box::pin(future), sleep: sleep_until(deadline) }
}

/// A point in time on the current node's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Instant(pub(super) Nanos);

impl Instant {
    pub(super) fn now() -> Self {
        Self(current_executor().now.get())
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

/// A future that completes at a deadline.
#[derive(Debug)]
pub struct Sleep {
    executor: Rc<Executor>,
    deadline_and_id: (Nanos, u64),
    /// True after the first poll. From then on, the sleep is complete once its waker is no longer in
    /// the executor's `sleep_wakers`.
    is_registered: bool,
}

impl Future for Sleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let mut sleep_wakers = self.executor.sleep_wakers.borrow_mut();
        if self.is_registered && !sleep_wakers.contains_key(&self.deadline_and_id) {
            return Poll::Ready(());
        }
        sleep_wakers.insert(self.deadline_and_id, context.waker().clone());
        drop(sleep_wakers);
        self.is_registered = true;
        Poll::Pending
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        self.executor.sleep_wakers.borrow_mut().remove(&self.deadline_and_id);
    }
}

/// Wraps a future, and returns [`Elapsed`] if the future does not complete before a deadline.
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

/// The error returned when a timeout expires.
#[derive(Clone, Copy, Debug)]
pub struct Elapsed;

impl fmt::Display for Elapsed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("timed out")
    }
}

/// Waits for the result of a task.
pub struct JoinHandle<T>(oneshot::Receiver<T>);

impl<T> fmt::Debug for JoinHandle<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JoinHandle")
    }
}

impl<T> Future for JoinHandle<T> {
    type Output = Result<T, JoinError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0).poll(context).map_err(|_| JoinError)
    }
}

/// The error returned when a task is dropped before it completes.
#[derive(Clone, Copy, Debug)]
pub struct JoinError;

impl fmt::Display for JoinError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the task was dropped")
    }
}

/// The current node's deterministic random number generator.
#[derive(Clone, Copy, Debug)]
pub struct SeededRng;

impl SeededRng {
    pub(super) fn draw() -> u64 {
        let executor = current_executor();
        let draw_number = executor.rng_draw_count.get() + 1;
        executor.rng_draw_count.set(draw_number);
        draws::mix(executor.seed, draw_number)
    }

    pub(super) fn fill(bytes: &mut [u8]) {
        bytes.fill_with(|| Self::draw() as u8);
    }
}

/// Implements the part of `AsyncRuntime` that both versions of openraft have.
macro_rules! tasks_and_timers {
    () => {
        type JoinError = executor::JoinError;
        type JoinHandle<T: OptionalSend + 'static> = executor::JoinHandle<T>;
        type Sleep = executor::Sleep;
        type Instant = executor::Instant;
        type TimeoutError = executor::Elapsed;
        type Timeout<R, T: Future<Output = R> + OptionalSend> = executor::Timeout<T>;
        type ThreadLocalRng = executor::SeededRng;

        fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
        where
            T: Future + OptionalSend + 'static,
            T::Output: OptionalSend + 'static,
        {
            executor::spawn(future)
        }

        fn sleep(duration: Duration) -> Self::Sleep {
            executor::sleep(duration)
        }

        fn sleep_until(deadline: Self::Instant) -> Self::Sleep {
            executor::sleep_until(deadline)
        }

        fn timeout<R, F: Future<Output = R> + OptionalSend>(
            limit: Duration,
            future: F,
        ) -> Self::Timeout<R, F> {
            executor::timeout(limit, future)
        }

        fn timeout_at<R, F: Future<Output = R> + OptionalSend>(
            deadline: Self::Instant,
            future: F,
        ) -> Self::Timeout<R, F> {
            executor::timeout_at(deadline, future)
        }

        fn is_panic(_: &Self::JoinError) -> bool {
            // A panic in a task propagates to the whole node, so it is never a join error.
            false
        }

        fn thread_rng() -> Self::ThreadLocalRng {
            executor::SeededRng
        }
    };
}
pub(super) use tasks_and_timers;
