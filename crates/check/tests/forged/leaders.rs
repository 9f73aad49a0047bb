//! Tests the rules that a leader can break by what it believes about its peers, or by giving way to a candidate.

use crate::harness::{Harness, append_ack, append_entries, named, request_vote, vote_reply};
use crate::members::{append_config, append_entry, cluster_with_config, replicate_log, voter_config};
use whitewater_check::observe::{MessageInfo, Role};
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;

/// n1 leads term 2, has received `message` from n3, and shows a matchIndex for n3, which holds only entry 1.
fn show_match_index(message: Option<MessageInfo>, match_index: u64) -> Harness {
    let mut harness = Harness::new(3);
    harness.elect(1, 1, &[2]);
    harness.set_durable_log(1, 1, &[(1, 1), (1, 2)]);
    harness.set_durable_log(3, 1, &[(1, 1)]);
    harness.receive(1, 3, append_ack(1, 1));
    harness.elect(1, 2, &[2]);
    message.into_iter().for_each(|message| harness.receive(1, 3, message));
    harness.node(1).peer_progress = vec![None, None, Some((match_index, 3))];
    harness.send(1, 3, append_entries(2, 2, 0));
    harness.finish_step(1);
    harness
}

#[test]
fn match_index_needs_a_basis_in_the_current_term() {
    for (message, index) in [(None, 1), (Some(vote_reply(2, true)), 2), (Some(append_ack(2, 1)), 2)] {
        show_match_index(message, index).assert_only_violation(Property::Monotonicity);
    }
    // A false acknowledgement is the follower's fault, and a custom message may acknowledge anything.
    let others = [(Some(append_ack(2, 2)), 2), (Some(named("Installed", 2, None)), 2)];
    for (message, index) in [(None, 0), (Some(vote_reply(2, true)), 1)].into_iter().chain(others) {
        show_match_index(message, index).assert_no_violation();
    }
}

#[test]
fn leader_with_a_quorum_grants_no_vote_or_pre_vote() {
    for (request, grant, property) in [
        (request_vote(2), vote_reply(2, true), Property::StaysWithLeader),
        (named("PreVote", 1, None), named("PreVoteReply", 1, Some(true)), Property::PreVoteByTheRule),
    ] {
        let grant_after = |prepare: fn(&mut Harness)| {
            let (mut harness, [leader, candidate]) = (Harness::new(3), [NodeId(0), NodeId(2)]);
            harness.checks.enable_leader_stickiness(leader, false);
            harness.checks.set_min_election_timeout(leader, 100_000);
            harness.elect(1, 1, &[2]);
            harness.receive(1, 2, append_ack(1, 0));
            prepare(&mut harness);
            let at = harness.next_event_at(1);
            harness.checks.on_receive(at, candidate, &request);
            harness.checks.on_durable(at, Some((2, Some(candidate))), None);
            harness.checks.on_send(at, candidate, &grant);
            harness.checks.on_step(at, &harness.nodes[0]);
            harness
        };
        grant_after(|_| ()).assert_only_violation(property);
        grant_after(|harness| harness.current_step += 100).assert_no_violation();
        grant_after(|harness| harness.send(1, 3, named("TimeoutNow", 1, None))).assert_no_violation();
    }
}

#[test]
fn later_configuration_does_not_make_an_unused_own_vote_necessary() {
    let mut harness = cluster_with_config(voter_config(&[1, 2, 3]));
    harness.persist_term(1, 1, None);
    for voter in [2, 3] {
        harness.send(1, voter, request_vote(1));
        harness.persist_term(voter, 1, Some(1));
        harness.send(voter, 1, vote_reply(1, true));
    }
    harness.send(1, 2, append_entries(1, 0, 0));
    harness.set_role(1, Role::Leader, 1);
    append_entry(&mut harness, 1, None);
    replicate_log(&mut harness, 1, &[2, 3]);
    harness.commit(1, 1);
    append_config(&mut harness, 1, voter_config(&[1, 2, 3, 4]));
    harness.send(1, 2, append_entries(1, 1, 1));
    harness.assert_no_violation();
}
