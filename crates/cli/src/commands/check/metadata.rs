//! `check --program`: names the metadata of `send` that does not fit the kind of its message.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fmt::Write;
use std::ops::ControlFlow;
use std::rc::Rc;
use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_sim::scene::{ClusterState, RunObserver};

/// Listing the messages in flight after every step of a message storm would take quadratic time.
const MAX_WATCHED_STEPS: u32 = 2_000;

/// Pairs of a message's kind and a field that it should not have.
#[derive(Default)]
pub(super) struct StrayMetadata(Rc<RefCell<BTreeSet<(&'static str, &'static str)>>>);

impl StrayMetadata {
    /// An observer that adds what the messages of a run have.
    pub(super) fn observer(&self) -> Box<dyn RunObserver> {
        let found = Rc::clone(&self.0);
        Box::new(move |cluster: &dyn ClusterState| {
            if cluster.step() <= MAX_WATCHED_STEPS {
                found
                    .borrow_mut()
                    .extend(cluster.flights().iter().flat_map(|message| stray_fields(&message.brief)));
            }
            ControlFlow::Continue(())
        })
    }

    pub(super) fn warnings(&self) -> String {
        let mut text = String::new();
        for (kind, field) in self.0.borrow().iter() {
            _ = writeln!(
                text,
                "  warning: `{field}` does not apply to `{kind}`; leave it out of that `send`"
            );
        }
        text
    }
}

fn stray_fields(info: &MessageInfo) -> impl Iterator<Item = (&'static str, &'static str)> + use<> {
    let (kind, allows_granted, allows_acknowledged) = match info.kind {
        Kind::RequestVote => ("request_vote", false, false),
        Kind::AppendEntries => ("append_entries", false, false),
        Kind::InstallSnapshot => ("install_snapshot", false, false),
        Kind::RequestVoteReply => ("request_vote_reply", true, false),
        Kind::AppendEntriesReply | Kind::Named(_) | Kind::Other => ("", true, true),
    };
    let granted = (info.granted.is_some() && !allows_granted).then_some((kind, "granted"));
    let acknowledged =
        (info.acknowledged.is_some() && !allows_acknowledged).then_some((kind, "acknowledged"));
    granted.into_iter().chain(acknowledged)
}
