//! Names of messages that the Raft paper does not define, such as `PreVote`.
//!
//! Names are interned as one-byte numbers in a per-process table, to keep trace records small. The
//! numbers depend on the order of first use, so they must never be displayed, sorted by, or used to
//! seed randomness.

use std::cmp::Ordering;
use std::fmt;
use std::sync::OnceLock;

/// The max length of a message name, in bytes.
const MAX_NAME_LEN: usize = 32;

/// The message names that this process has interned, indexed by id. Each is paired with its
/// standard name, such as `PreVote` for `MsgPreVote`.
static INTERNED_NAMES: [OnceLock<(&str, &str)>; NameId::ALL.len()] =
    [const { OnceLock::new() }; NameId::ALL.len()];

/// Declares the ids of interned message names as an enum. Unlike `u8`, the enum leaves unused bit
/// patterns for the other variants of `Kind`, so that a `Kind` fits in one byte.
macro_rules! name_ids {
    ($($id:ident)*) => {
        #[derive(Clone, Copy, PartialEq, Eq, Hash)]
        enum NameId { $($id),* }

        impl NameId {
            const ALL: &[Self] = &[$(Self::$id),*];
        }
    };
}

name_ids! {
    NameSlot0 NameSlot1 NameSlot2 NameSlot3 NameSlot4 NameSlot5 NameSlot6 NameSlot7
    NameSlot8 NameSlot9 NameSlot10 NameSlot11 NameSlot12 NameSlot13 NameSlot14 NameSlot15
    NameSlot16 NameSlot17 NameSlot18 NameSlot19 NameSlot20 NameSlot21 NameSlot22 NameSlot23
    NameSlot24 NameSlot25 NameSlot26 NameSlot27 NameSlot28 NameSlot29 NameSlot30 NameSlot31
    NameSlot32 NameSlot33 NameSlot34 NameSlot35 NameSlot36 NameSlot37 NameSlot38 NameSlot39
    NameSlot40 NameSlot41 NameSlot42 NameSlot43 NameSlot44 NameSlot45 NameSlot46 NameSlot47
    NameSlot48 NameSlot49 NameSlot50 NameSlot51 NameSlot52 NameSlot53 NameSlot54 NameSlot55
    NameSlot56 NameSlot57 NameSlot58 NameSlot59 NameSlot60 NameSlot61 NameSlot62 NameSlot63
    NameSlot64 NameSlot65 NameSlot66 NameSlot67 NameSlot68 NameSlot69 NameSlot70 NameSlot71
    NameSlot72 NameSlot73 NameSlot74 NameSlot75 NameSlot76 NameSlot77 NameSlot78 NameSlot79
    NameSlot80 NameSlot81 NameSlot82 NameSlot83 NameSlot84 NameSlot85 NameSlot86 NameSlot87
    NameSlot88 NameSlot89 NameSlot90 NameSlot91 NameSlot92 NameSlot93 NameSlot94 NameSlot95
    NameSlot96 NameSlot97 NameSlot98 NameSlot99 NameSlot100 NameSlot101 NameSlot102 NameSlot103
    NameSlot104 NameSlot105 NameSlot106 NameSlot107 NameSlot108 NameSlot109 NameSlot110 NameSlot111
    NameSlot112 NameSlot113 NameSlot114 NameSlot115 NameSlot116 NameSlot117 NameSlot118 NameSlot119
    NameSlot120 NameSlot121 NameSlot122 NameSlot123 NameSlot124 NameSlot125 NameSlot126 NameSlot127
}

/// The interned name of a message that the Raft paper does not define.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct MessageName(NameId);

impl MessageName {
    /// A description of the valid names, for error messages.
    pub const VALID_NAME_DESCRIPTION: &str =
        "up to 32 letters and digits, starting with a capital, and not a standard Raft message name";

    /// The names of the messages that the Raft paper defines. Each has its own
    /// [`Kind`](crate::observe::Kind).
    pub const STANDARD_NAMES: [&str; 5] =
        ["RequestVote", "RequestVoteReply", "AppendEntries", "AppendEntriesReply", "InstallSnapshot"];

    /// Returns true if the text is a valid name.
    #[must_use]
    pub fn is_valid(text: &str) -> bool {
        text.len() <= MAX_NAME_LEN
            && text.starts_with(|first_char: char| first_char.is_ascii_uppercase())
            && text.bytes().all(|byte| byte.is_ascii_alphanumeric())
            && !Self::STANDARD_NAMES.contains(&text)
    }

    /// Interns a name. `None` if the text is not a valid name, or if the process's table of names is full.
    #[must_use]
    pub fn new(text: &str) -> Option<Self> {
        let matches_text = |name_id: &&NameId| {
            // The table fills in order, so reaching an empty slot means that the name is new. Store it in that
            // slot.
            let (name, _) = INTERNED_NAMES[**name_id as usize].get_or_init(|| {
                let name: &str = text.to_owned().leak();
                (name, standard_name(name).unwrap_or(name))
            });
            *name == text
        };
        let name_id = if Self::is_valid(text) { NameId::ALL.iter().find(matches_text) } else { None };
        name_id.copied().map(Self)
    }

    /// The text of the name.
    #[must_use]
    pub fn text(self) -> &'static str {
        INTERNED_NAMES[self.0 as usize].get().map_or("", |name_pair| name_pair.0)
    }

    /// The standard name by which the checks recognise this message.
    pub(crate) fn standard_name(self) -> &'static str {
        INTERNED_NAMES[self.0 as usize].get().map_or("", |name_pair| name_pair.1)
    }
}

/// Maps a common spelling of a message name, such as `MsgPreVoteResp`, to the standard name that
/// the checks use.
fn standard_name(name: &str) -> Option<&'static str> {
    let name = name.to_ascii_lowercase();
    let strip_affixes = |text: &'_ str, prefixes: &[&str], suffixes: &[&str]| {
        let text = prefixes.iter().find_map(|affix| text.strip_prefix(affix)).unwrap_or(text);
        suffixes.iter().find_map(|affix| text.strip_suffix(affix)).unwrap_or(text).to_owned()
    };
    let name = strip_affixes(&name, &["msg", "message", "raft"], &["msg", "message", "rpc"]);
    let request_name =
        strip_affixes(&name, &[], &["reply", "response", "resp", "res", "result", "ack", "answer"]);
    let is_reply = request_name != name;
    match (strip_affixes(&request_name, &["request"], &["request", "req", "args"]).as_str(), is_reply) {
        ("prevote" | "prerequestvote" | "preelection" | "poll", false) => Some("PreVote"),
        ("prevote" | "prerequestvote" | "preelection" | "poll", true) => Some("PreVoteReply"),
        ("timeoutnow" | "triggerleaderelection" | "startleaderelection", false) => Some("TimeoutNow"),
        ("heartbeat", false) => Some("Heartbeat"),
        ("heartbeat", true) => Some("HeartbeatReply"),
        _ => None,
    }
}

impl fmt::Debug for MessageName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.text())
    }
}

impl Ord for MessageName {
    fn cmp(&self, other: &Self) -> Ordering {
        self.text().cmp(other.text())
    }
}

impl PartialOrd for MessageName {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::Kind;

    #[test]
    fn interned_message_names_compare_by_text() {
        let [interned_first, interned_second] = ["Zebra", "Ape"].map(|text| MessageName::new(text).unwrap());
        assert_eq!(MessageName::new(&String::from("Zebra")), Some(interned_first));
        assert_eq!((interned_first.text(), interned_second.text()), ("Zebra", "Ape"));
        assert!(
            interned_second < interned_first && Kind::Named(interned_second) < Kind::Named(interned_first)
        );
        assert_eq!(format!("{:?}", Kind::Named(interned_first)), "Named(Zebra)");
    }

    #[test]
    fn common_message_name_spellings_map_to_standard_names() {
        for (expected_name, spellings) in [
            (
                "PreVote",
                "PreVote RequestPreVote PreVoteRequest MsgPreVote RequestPreVoteArgs PreRequestVote Prevote",
            ),
            (
                "PreVoteReply",
                "RequestPreVoteResponse MsgPreVoteResp PreVoteResult PreVoteReplyMsg PollResponse",
            ),
            ("TimeoutNow", "MsgTimeoutNow TimeoutNowRequest TimeoutNowRPC TriggerLeaderElectionRequest"),
            ("Heartbeat", "HeartBeat MsgHeartbeat HeartbeatRequest"),
            ("HeartbeatReply", "MsgHeartbeatResp HeartbeatResponse HeartbeatAck"),
        ] {
            spellings
                .split(' ')
                .for_each(|name| assert_eq!(standard_name(name), Some(expected_name), "{name}"));
        }
        // `MsgTransferLeader` is not a TimeoutNow: it is a transfer request, which a follower forwards to
        // its leader.
        for name in ["MsgTransferLeader", "TimeoutNowResponse", "Vote", "Request", "Reply", "PreVoteDenied"] {
            assert_eq!(standard_name(name), None, "{name}");
        }
        let kind = Kind::Named(MessageName::new("RequestPreVote").unwrap());
        assert_eq!((kind.name(), kind.standard_name()), ("RequestPreVote", "PreVote"));
    }

    #[test]
    fn invalid_message_names_are_rejected() {
        let overlong_name = "A".repeat(MAX_NAME_LEN + 1);
        for text in ["", "preVote", "Pre Vote", "Pre<b>", "Über", "1Vote", "AppendEntries", &overlong_name] {
            assert_eq!(MessageName::new(text), None, "{text}");
        }
        assert!(MessageName::is_valid(&overlong_name[1..]));
    }

    #[test]
    fn message_kind_fits_in_one_byte() {
        assert_eq!((size_of::<Kind>(), size_of::<Option<Kind>>()), (1, 1));
    }
}
