//! The opt-in repair of a follower that has lost acknowledged entries.

use super::common::{accepted, n, rejected};
use super::{extension, follower, leader};
use whitewater_raft::Extension;

#[test]
fn rejection_at_match_index_triggers_check_only_if_recovery_enabled() {
    for (is_enabled, expected) in
        [(false, vec![]), (true, vec!["-> n2 MatchCheck { match_index: 1, match_term: 1 }@1"])]
    {
        let mut n1 = leader(3, |features| features.recover_wiped = is_enabled);
        n1.receive(2, accepted(1, 1));
        n1.receive(2, rejected(1, 1, 1, None));
        assert_eq!(n1.sent(), expected);
        assert_eq!(n1.node.progress(n(2)).unwrap().match_index, 1, "the rejection may be stale");
    }
}

#[test]
fn a_follower_reports_a_missing_entry_to_the_current_leader_only() {
    for (log, reply_count) in [(vec![], 1), (vec![1, 1], 1), (vec![1, 2], 0), (vec![3], 0)] {
        let mut n1 = follower(3, &log, |_| {});
        n1.receive(2, extension(2, Extension::MatchCheck { match_index: 2, match_term: 2 }));
        assert_eq!(n1.sent(), ["-> n2 MatchLost { match_index: 2 }@2"][..reply_count], "{log:?}");
    }
}

#[test]
fn match_lost_resets_match_index_only_if_term_and_index_are_current() {
    for (term, match_index, expected) in [(1, 2, 0), (0, 2, 2), (1, 1, 2)] {
        let mut n1 = leader(3, |features| features.recover_wiped = true);
        n1.request("x").unwrap();
        n1.receive(2, accepted(1, 2));
        n1.receive(2, extension(term, Extension::MatchLost { match_index }));
        assert_eq!(n1.node.progress(n(2)).unwrap().match_index, expected);
    }
}
