//! A watch channel that wakes its receivers in the order in which they began to wait. Tokio's picks a random order.

use super::openraft::async_runtime::watch::{RecvError, SendError, Watch, WatchReceiver, WatchSender};
use super::openraft::{OptionalSend, OptionalSync};
use std::cell::{Cell, Ref, RefCell};
use std::future::poll_fn;
use std::rc::Rc;
use std::task::{Poll, Waker};

#[derive(Clone, Copy, Debug)]
pub struct OrderedWatch;

#[derive(Debug)]
struct Channel<T> {
    value: RefCell<T>,
    /// The number of changes to `value`.
    version: Cell<u64>,
    sender_count: Cell<usize>,
    wakers: RefCell<Vec<Waker>>,
}

impl<T> Channel<T> {
    fn wake_receivers(&self) {
        for waker in self.wakers.borrow_mut().drain(..) {
            waker.wake();
        }
    }
}

#[derive(Debug)]
pub struct Sender<T>(Rc<Channel<T>>);

#[derive(Debug)]
pub struct Receiver<T> {
    channel: Rc<Channel<T>>,
    seen_version: u64,
    /// The version at which this receiver last added a waker to the channel, and that waker.
    registration: Option<(u64, Waker)>,
}

impl Watch for OrderedWatch {
    type Sender<T: OptionalSend + OptionalSync> = Sender<T>;
    type Receiver<T: OptionalSend + OptionalSync> = Receiver<T>;
    type Ref<'a, T: OptionalSend + 'a> = Ref<'a, T>;

    fn channel<T: OptionalSend + OptionalSync>(value: T) -> (Sender<T>, Receiver<T>) {
        let sender = Sender(Rc::new(Channel {
            value: RefCell::new(value),
            version: Cell::new(0),
            sender_count: Cell::new(1),
            wakers: RefCell::default(),
        }));
        let receiver = sender.subscribe();
        (sender, receiver)
    }
}

impl<T> WatchSender<OrderedWatch, T> for Sender<T> {
    fn send(&self, value: T) -> Result<(), SendError<T>> {
        let has_receiver = Rc::strong_count(&self.0) > self.0.sender_count.get();
        if !has_receiver {
            return Err(SendError(value));
        }
        self.send_if_modified(|current| {
            *current = value;
            true
        });
        Ok(())
    }

    fn send_if_modified<F: FnOnce(&mut T) -> bool>(&self, modify: F) -> bool {
        let is_modified = modify(&mut self.0.value.borrow_mut());
        if is_modified {
            self.0.version.update(|version| version + 1);
            self.0.wake_receivers();
        }
        is_modified
    }

    fn borrow_watched(&self) -> Ref<'_, T> {
        self.0.value.borrow()
    }

    fn subscribe(&self) -> Receiver<T> {
        Receiver { channel: Rc::clone(&self.0), seen_version: self.0.version.get(), registration: None }
    }
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        self.0.sender_count.update(|count| count + 1);
        Self(Rc::clone(&self.0))
    }
}

impl<T> Drop for Sender<T> {
    fn drop(&mut self) {
        self.0.sender_count.update(|count| count - 1);
        if self.0.sender_count.get() == 0 {
            self.0.wake_receivers();
        }
    }
}

impl<T> WatchReceiver<OrderedWatch, T> for Receiver<T> {
    async fn changed(&mut self) -> Result<(), RecvError> {
        poll_fn(|context| {
            let version = self.channel.version.get();
            if version != self.seen_version {
                self.seen_version = version;
                return Poll::Ready(Ok(()));
            }
            if self.channel.sender_count.get() == 0 {
                return Poll::Ready(Err(RecvError(())));
            }
            let waker = context.waker();
            // A task that also waits for something else polls this often, and must not add a waker each time.
            if !self.registration.as_ref().is_some_and(|(at, added)| *at == version && added.will_wake(waker))
            {
                self.channel.wakers.borrow_mut().push(waker.clone());
                self.registration = Some((version, waker.clone()));
            }
            Poll::Pending
        })
        .await
    }

    fn borrow_watched(&self) -> Ref<'_, T> {
        self.channel.value.borrow()
    }

    fn borrow_and_update(&mut self) -> Ref<'_, T> {
        self.seen_version = self.channel.version.get();
        self.channel.value.borrow()
    }
}

impl<T> Clone for Receiver<T> {
    fn clone(&self) -> Self {
        Self { channel: Rc::clone(&self.channel), seen_version: self.seen_version, registration: None }
    }
}
