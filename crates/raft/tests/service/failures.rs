//! Fails each call of the user's code in turn, with an error and with a panic that the caller survives.

use whitewater_raft::service::rules::ServiceRules;

use crate::cluster::{Cluster, HEARTBEAT};
use crate::fuse::{FUSE, Failure};

/// Writes distinct bytes, while nodes take snapshots and one needs a transfer. Returns those that were acknowledged.
fn run_workload(cluster: &mut Cluster) -> Vec<u8> {
    let mut requests = Vec::new();
    cluster.cut(2, &[0, 1]);
    for byte in 0..24 {
        if let Some(&leader) = cluster.leaders().first() {
            let request = cluster.step(leader, |node, now| match node.propose(now, vec![byte]) {
                Err(error) if error.is_fatal() => Err(error),
                result => Ok(result.ok()),
            });
            requests.extend(request.map(|request| ((leader, request), byte)));
        }
        // A batch lets a failure come between two entries of one step.
        if byte % 3 == 2 {
            cluster.run_for(4 * HEARTBEAT);
        }
        if byte == 17 {
            cluster.heal();
        }
    }
    requests.retain(|(request, _)| matches!(cluster.outcomes.get(request), Some(Ok(()))));
    requests.into_iter().map(|(_, byte)| byte).collect()
}

/// Returns false if the workload has fewer calls.
fn fail_call(number: u32, failure: Failure) -> bool {
    let mut cluster = Cluster::new(|builder| {
        let mut rules = ServiceRules::CORRECT;
        rules.write_buffer_bytes = 4;
        builder.snapshot_every(8).max_retained_bytes(0).snapshot_chunk_bytes(6).rules(rules)
    });
    FUSE.set(Some((number, failure)));
    let acknowledged = run_workload(&mut cluster);
    if FUSE.take().is_some() {
        return false;
    }
    cluster.run_for(HEARTBEAT);
    // A task that panics is repeated instead.
    assert!(failure == Failure::Panic || cluster.stopped.len() == 1, "call {number}: {:?}", cluster.stopped);
    // The first round checks what the running nodes have in memory, and the second what they have stored.
    for restarted in [Vec::from_iter(cluster.stopped.keys().copied()), vec![0, 1, 2]] {
        restarted.into_iter().for_each(|id| cluster.restart(id));
        cluster.run_for_seconds(8);
        let states = [0, 1, 2].map(|id| &cluster.node(id).state_machine().0);
        assert!(
            states.iter().all(|state| *state == states[0])
                && states[0].is_sorted_by(|a, b| a < b)
                && acknowledged.iter().all(|byte| states[0].contains(byte)),
            "{failure:?} in call {number}: {states:?}, acknowledged {acknowledged:?}"
        );
    }
    true
}

#[test]
fn node_stops_after_any_error_and_restarts_with_the_right_state() {
    assert!((0..).take_while(|number| fail_call(*number, Failure::Error)).count() > 100);
}

#[test]
fn no_panic_loses_or_repeats_a_command() {
    assert!((0..).take_while(|number| fail_call(*number, Failure::Panic)).count() > 100);
}
