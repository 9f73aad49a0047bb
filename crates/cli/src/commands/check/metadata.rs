//! `check --program`: names the metadata of `send` that does not fit the kind of its message, or that is missing.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::Write;
use std::ops::ControlFlow;
use std::rc::Rc;
use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_sim::scene::{ClusterState, RunObserver};

/// Listing the messages in flight after every step of a message storm would take quadratic time.
const MAX_WATCHED_STEPS: u32 = 2_000;

/// The fields that do not apply to a kind of message.
const STRAY_FIELDS: [(Kind, &str, &[&str]); 4] = [
    (Kind::RequestVote, "request_vote", &["granted", "acknowledged"]),
    (Kind::RequestVoteReply, "request_vote_reply", &["acknowledged"]),
    (Kind::AppendEntries, "append_entries", &["granted", "acknowledged"]),
    (Kind::InstallSnapshot, "install_snapshot", &["granted", "acknowledged"]),
];

/// The fields that only explanations need, and what to put in them. A check that never ran names the others.
const NEEDED_FIELDS: [(Kind, &str, &str, &str); 3] = [
    (Kind::AppendEntries, "append_entries", "prev_log_index", "the index before its entries"),
    (Kind::AppendEntries, "append_entries", "entries", "its entries, or their number"),
    (Kind::InstallSnapshot, "install_snapshot", "prev_log_index", "the snapshot's last index"),
];

/// For each kind of message that was sent and each field, whether any such message had that field.
#[derive(Default)]
pub(super) struct SeenMetadata(Rc<RefCell<BTreeMap<(Kind, &'static str), bool>>>);

impl SeenMetadata {
    /// An observer that adds what the messages of a run have.
    pub(super) fn observer(&self) -> Box<dyn RunObserver> {
        let seen = Rc::clone(&self.0);
        Box::new(move |cluster: &dyn ClusterState| {
            if cluster.step() <= MAX_WATCHED_STEPS {
                let mut seen = seen.borrow_mut();
                for message in cluster.flights() {
                    for (field, is_set) in fields(&message.brief) {
                        *seen.entry((message.brief.kind, field)).or_default() |= is_set;
                    }
                }
            }
            ControlFlow::Continue(())
        })
    }

    /// Without commits, every message may rightly start at index 0.
    pub(super) fn warnings(&self, has_commits: bool) -> String {
        let seen = self.0.borrow();
        let mut text = String::new();
        for (kind, name, fields) in STRAY_FIELDS {
            for field in fields.iter().filter(|field| seen.get(&(kind, **field)) == Some(&true)) {
                _ = writeln!(
                    text,
                    "  warning: `{field}` does not apply to `{name}`; leave it out of that `send`"
                );
            }
        }
        for (kind, name, field, value) in NEEDED_FIELDS {
            if has_commits && seen.get(&(kind, field)) == Some(&false) {
                _ = writeln!(text, "  warning: explanations need `{field}` in `{name}`; set it to {value}");
            }
        }
        text
    }
}

fn fields(info: &MessageInfo) -> [(&'static str, bool); 4] {
    [
        ("granted", info.granted.is_some()),
        ("acknowledged", info.acknowledged.is_some()),
        ("prev_log_index", info.prev_log_index > 0),
        ("entries", info.entries > 0),
    ]
}
