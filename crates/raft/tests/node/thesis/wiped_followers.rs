//! Tests the optional recovery of a follower that has lost acknowledged entries, for example after
//! a disk wipe.

use super::{extension_message, start_follower, start_leader};
use crate::common::{append_accepted, append_rejected, node_id};
use whitewater_raft::Extension;

#[test]
fn leader_checks_for_follower_data_loss_only_if_recovery_is_enabled() {
    for (is_recovery_enabled, expected) in
        [(false, vec![]), (true, vec!["-> n2 MatchCheck { match_index: 1, match_term: 1 }@1"])]
    {
        let mut n1 = start_leader(3, |features| features.recover_wiped = is_recovery_enabled);
        n1.receive(2, append_accepted(1, 1));
        n1.receive(2, append_rejected(1, 1, 1, None));
        assert_eq!(n1.sent_messages(), expected);
        assert_eq!(n1.node.progress(node_id(2)).unwrap().match_index, 1, "the rejection may be stale");
    }
}

#[test]
fn follower_reports_lost_acknowledged_entry_only_to_current_leader() {
    for (log, reply_count) in [(vec![], 1), (vec![1, 1], 1), (vec![1, 2], 0), (vec![3], 0)] {
        let mut n1 = start_follower(3, &log, |_| {});
        n1.receive(2, extension_message(2, Extension::MatchCheck { match_index: 2, match_term: 2 }));
        assert_eq!(n1.sent_messages(), ["-> n2 MatchLost { match_index: 2 }@2"][..reply_count], "{log:?}");
    }
}

#[test]
fn leader_resets_match_index_only_if_report_of_data_loss_is_not_stale() {
    for (term, match_index, expected) in [(1, 2, 0), (0, 2, 2), (1, 1, 2)] {
        let mut n1 = start_leader(3, |features| features.recover_wiped = true);
        n1.propose("x").unwrap();
        n1.receive(2, append_accepted(1, 2));
        n1.receive(2, extension_message(term, Extension::MatchLost { match_index }));
        assert_eq!(n1.node.progress(node_id(2)).unwrap().match_index, expected);
    }
}
