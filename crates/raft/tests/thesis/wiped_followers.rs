//! The opt-in repair of a follower that has lost acknowledged entries.

use super::common::{accepted, n, rejected};
use super::{extension, follower, leader};
use whitewater_raft::Extension;

#[test]
fn a_rejection_at_match_index_is_verified_only_if_the_feature_is_on() {
    for (is_on, sent) in
        [(false, vec![]), (true, vec!["-> n2 MatchCheck { match_index: 1, match_term: 1 }@1"])]
    {
        let mut n1 = leader(3, |features| features.recover_wiped = is_on);
        n1.receive(2, accepted(1, 1));
        n1.receive(2, rejected(1, 1, 1, None));
        assert_eq!(n1.sent(), sent);
        assert_eq!(n1.node.progress(n(2)).unwrap().match_index, 1, "the rejection may be stale");
    }
}

#[test]
fn a_follower_reports_a_missing_entry_to_the_current_leader_only() {
    for (log, replies) in [(vec![], 1), (vec![1, 1], 1), (vec![1, 2], 0), (vec![3], 0)] {
        let mut n1 = follower(3, &log, |_| {});
        n1.receive(2, extension(2, Extension::MatchCheck { match_index: 2, match_term: 2 }));
        assert_eq!(n1.sent(), ["-> n2 MatchLost { match_index: 2 }@2"][..replies], "{log:?}");
    }
}

#[test]
fn only_a_current_report_resets_match_index() {
    for (term, match_index, expected) in [(1, 2, 0), (0, 2, 2), (1, 1, 2)] {
        let mut n1 = leader(3, |features| features.recover_wiped = true);
        n1.request("x").unwrap();
        n1.receive(2, accepted(1, 2));
        n1.receive(2, extension(term, Extension::MatchLost { match_index }));
        assert_eq!(n1.node.progress(n(2)).unwrap().match_index, expected);
    }
}
