//! Supplies the responders through which a machine returns its results.
//!
//! Only openraft can construct one. So a private single-node Raft commits blank entries and hands over their responders
//! unused. A responder reveals nothing about its entry, so it serves any other, and the blank write returns what it is sent.

use super::single_node;
use super::spec::{ConfigOf, OpenraftSpec};
use crate::client::machine::BoxError;
use futures_util::FutureExt;
use openraft_0_10::storage::ApplyResponder;
use std::any::Any;
use std::cell::RefCell;
use std::pin::Pin;
use std::time::Duration;
use tokio::sync::mpsc::unbounded_channel;
use tokio::task::unconstrained;
use tokio::time::timeout;

const WRITES_PER_NODE: usize = 256;

/// A machine may respond after `apply` has returned, such as from a task that syncs its files.
const RESPONSE_TIME: Duration = Duration::from_secs(1);

type Channel<S> = (ApplyResponder<ConfigOf<S>>, Response);

thread_local! {
    /// Unused [`Channel`]s. They are all alike, and starting a node costs more than a short run, so replicas share them.
    static SPARES: RefCell<Vec<Box<dyn Any>>> = RefCell::default();
}

/// What a client receives from one responder, as `Debug` output.
pub(super) struct Response(Pin<Box<dyn Future<Output = Option<String>>>>);

impl Response {
    pub(super) async fn text(self, index: u64) -> Result<String, BoxError> {
        timeout(RESPONSE_TIME, self.0).await.ok().flatten().ok_or_else(|| {
            format!("`apply` sent no response for entry {index}; call `send` on every responder, including a membership's").into()
        })
    }
}

pub(super) async fn next<S: OpenraftSpec>() -> Result<Channel<S>, BoxError> {
    loop {
        // The spares may be those of another type of machine.
        if let Some(Ok(channel)) = SPARES.with_borrow_mut(Vec::pop).map(Box::<dyn Any>::downcast) {
            return Ok(*channel);
        }
        // Tokio could otherwise put off a write, and change their order.
        SPARES.set(unconstrained(collect_from_new_node::<S>()).await.map_err(|error| {
            format!("the adapter gets no responders from openraft: {error}; update whitewater-machine")
        })?);
    }
}

async fn collect_from_new_node<S: OpenraftSpec>() -> Result<Vec<Box<dyn Any>>, BoxError> {
    let (sender, mut receiver) = unbounded_channel();
    let raft = single_node::start::<S>(sender).await?;
    let mut writes = Vec::new();
    for _ in 0..WRITES_PER_NODE {
        let raft = raft.clone();
        let mut write = Box::pin(async move { raft.write_blank().await });
        // The first poll submits the write, so the responders arrive in this order.
        write.as_mut().now_or_never().transpose()?;
        writes.push(write);
    }
    let mut channels: Vec<Box<dyn Any>> = Vec::new();
    for mut write in writes {
        let responder = tokio::select! {
            biased;
            Some(responder) = receiver.recv() => responder,
            refusal = &mut write => return Err(format!("a write ended with {:?}", refusal.err()).into()),
        };
        let text = write.map(|response| Some(format!("{:?}", response.ok()?.data)));
        channels.push(Box::<Channel<S>>::new((responder, Response(Box::pin(text)))));
    }
    // The writes outlive the node. Once it has stopped, they report a dropped responder without a delay.
    raft.shutdown().await.map_err(|error| error.to_string())?;
    Ok(channels)
}
