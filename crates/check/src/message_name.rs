//! Names of extension messages, which the Raft paper does not define, such as `PreVote`.
//!
//! Names are interned as one-byte numbers in a per-process table, to keep trace records small. The numbers
//! depend on the order of first use, so they must never be displayed, sorted by, or used to seed randomness.

use std::cmp::Ordering;
use std::fmt;
use std::sync::OnceLock;

/// The longest name, in bytes.
const MAX_LEN: usize = 32;

/// The names that this process has used, by number, each with its standard name.
static NAMES: [OnceLock<(&str, &str)>; Number::ALL.len()] = [const { OnceLock::new() }; Number::ALL.len()];

/// Declares the interned numbers as an enum. Unlike `u8`, it leaves a niche that `Kind` uses for its other
/// variants.
macro_rules! numbers {
    ($($number:ident)*) => {
        #[derive(Clone, Copy, PartialEq, Eq, Hash)]
        enum Number { $($number),* }

        impl Number {
            const ALL: &[Self] = &[$(Self::$number),*];
        }
    };
}

numbers! {
    N00 N01 N02 N03 N04 N05 N06 N07 N08 N09 N0A N0B N0C N0D N0E N0F
    N10 N11 N12 N13 N14 N15 N16 N17 N18 N19 N1A N1B N1C N1D N1E N1F
    N20 N21 N22 N23 N24 N25 N26 N27 N28 N29 N2A N2B N2C N2D N2E N2F
    N30 N31 N32 N33 N34 N35 N36 N37 N38 N39 N3A N3B N3C N3D N3E N3F
    N40 N41 N42 N43 N44 N45 N46 N47 N48 N49 N4A N4B N4C N4D N4E N4F
    N50 N51 N52 N53 N54 N55 N56 N57 N58 N59 N5A N5B N5C N5D N5E N5F
    N60 N61 N62 N63 N64 N65 N66 N67 N68 N69 N6A N6B N6C N6D N6E N6F
    N70 N71 N72 N73 N74 N75 N76 N77 N78 N79 N7A N7B N7C N7D N7E N7F
}

/// The interned name of a message that the Raft paper does not define.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct MessageName(Number);

impl MessageName {
    /// A description of the valid names, for error messages.
    pub const FORM: &str =
        "up to 32 letters and digits, starting with a capital, and not a standard Raft message name";

    /// The names of the paper's messages. They have a [`Kind`](crate::observe::Kind) each.
    pub const STANDARD_NAMES: [&str; 5] =
        ["RequestVote", "RequestVoteReply", "AppendEntries", "AppendEntriesReply", "InstallSnapshot"];

    /// Returns true if the text is a valid name.
    #[must_use]
    pub fn is_valid(text: &str) -> bool {
        text.len() <= MAX_LEN
            && text.starts_with(|first: char| first.is_ascii_uppercase())
            && text.bytes().all(|byte| byte.is_ascii_alphanumeric())
            && !Self::STANDARD_NAMES.contains(&text)
    }

    /// Interns a name. `None` if the text is not a valid name, or if the process's table of names is full.
    #[must_use]
    pub fn new(text: &str) -> Option<Self> {
        let matches_text = |number: &&Number| {
            // Slots fill in order, so the first empty one means that the name is new, and it is claimed.
            let (name, _) = NAMES[**number as usize].get_or_init(|| {
                let name: &str = text.to_owned().leak();
                (name, standard_name(name).unwrap_or(name))
            });
            *name == text
        };
        let number = if Self::is_valid(text) { Number::ALL.iter().find(matches_text) } else { None };
        number.copied().map(Self)
    }

    /// The text of the name.
    #[must_use]
    pub fn text(self) -> &'static str {
        NAMES[self.0 as usize].get().map_or("", |names| names.0)
    }

    /// The standard name by which the checks recognise this message.
    pub(crate) fn standard_text(self) -> &'static str {
        NAMES[self.0 as usize].get().map_or("", |names| names.1)
    }
}

/// Recognises the usual spellings of the messages that the checks know, such as `MsgPreVoteResp`.
fn standard_name(name: &str) -> Option<&'static str> {
    let name = name.to_ascii_lowercase();
    let strip_affixes = |text: &'_ str, prefixes: &[&str], suffixes: &[&str]| {
        let text = prefixes.iter().find_map(|word| text.strip_prefix(word)).unwrap_or(text);
        suffixes.iter().find_map(|word| text.strip_suffix(word)).unwrap_or(text).to_owned()
    };
    let name = strip_affixes(&name, &["msg", "message", "raft"], &["msg", "message", "rpc"]);
    let request = strip_affixes(&name, &[], &["reply", "response", "resp", "res", "result", "ack", "answer"]);
    let is_reply = request != name;
    match (strip_affixes(&request, &["request"], &["request", "req", "args"]).as_str(), is_reply) {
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
    fn names_are_interned_and_sort_by_text() {
        let [zebra, ape] = ["Zebra", "Ape"].map(|text| MessageName::new(text).unwrap());
        assert_eq!(MessageName::new(&String::from("Zebra")), Some(zebra));
        assert_eq!((zebra.text(), ape.text()), ("Zebra", "Ape"));
        assert!(ape < zebra && Kind::Named(ape) < Kind::Named(zebra));
        assert_eq!(format!("{:?}", Kind::Named(zebra)), "Named(Zebra)");
    }

    #[test]
    fn common_spellings_map_to_standard_names() {
        for (standard, spellings) in [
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
            spellings.split(' ').for_each(|name| assert_eq!(standard_name(name), Some(standard), "{name}"));
        }
        // A follower forwards the first of these to its leader, so it is not a TimeoutNow.
        for name in ["MsgTransferLeader", "TimeoutNowResponse", "Vote", "Request", "Reply", "PreVoteDenied"] {
            assert_eq!(standard_name(name), None, "{name}");
        }
        let kind = Kind::Named(MessageName::new("RequestPreVote").unwrap());
        assert_eq!((kind.name(), kind.standard_name()), ("RequestPreVote", "PreVote"));
    }

    #[test]
    fn invalid_names_are_rejected() {
        let long = "A".repeat(MAX_LEN + 1);
        for text in ["", "preVote", "Pre Vote", "Pre<b>", "Über", "1Vote", "AppendEntries", &long] {
            assert_eq!(MessageName::new(text), None, "{text}");
        }
        assert!(MessageName::is_valid(&long[1..]));
    }

    #[test]
    fn message_kind_fits_in_one_byte() {
        assert_eq!((size_of::<Kind>(), size_of::<Option<Kind>>()), (1, 1));
    }
}
