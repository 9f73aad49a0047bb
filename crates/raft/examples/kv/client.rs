//! A client that follows redirects to the leader. It never retries a write that may have taken effect.

use std::net::SocketAddr;
use std::thread;
use std::time::{Duration, Instant};

use super::wire::{self, Frame, Request, Response};

pub(crate) struct Client {
    pub(crate) addresses: Vec<SocketAddr>,
    /// The position in `addresses` of the node to try first. After a successful request, this is the
    /// node that replied.
    pub(crate) next_node: usize,
}

impl Client {
    pub(crate) fn call(&mut self, request: &Request) -> Result<Option<String>, String> {
        let (started_at, is_read) = (Instant::now(), matches!(request, Request::Get(_) | Request::Status));
        let mut last_refusal = None;
        while started_at.elapsed() < wire::TIMEOUT {
            let address = self.addresses[self.next_node];
            let mut leader = None;
            if let Ok(stream) = wire::connect(address) {
                match wire::write(&stream, &Frame::Client(request.clone())).and_then(|()| wire::read(&stream))
                {
                    Ok(Response::Ok(value)) => return Ok(value),
                    Ok(Response::Error(reason)) => return Err(reason),
                    Ok(Response::Retry { leader: leader_hint, reason }) => {
                        (leader, last_refusal) = (leader_hint, Some(format!("{address}: {reason}")))
                    }
                    // A read changes nothing, so it is safe to retry. A write may already have been applied.
                    Err(_) if is_read => {}
                    Err(error) => {
                        return Err(format!("{address}: {error}; the request may or may not take effect"));
                    }
                }
            }
            self.next_node = leader.map_or(self.next_node + 1, |node| node.0.into()) % self.addresses.len();
            thread::sleep(Duration::from_millis(10));
        }
        let reason = last_refusal.unwrap_or("no node is running; start them with `kv cluster`".to_owned());
        Err(format!("gave up after {:?}: {reason}", wire::TIMEOUT))
    }
}
