//! Tests what clients do when a node answers, refuses, or stays silent.

use super::*;
use std::collections::BTreeSet;
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::draws::Chance;

const MS: Nanos = 1_000_000;

fn new_clients(make_pacing: fn(Distribution) -> ClientPacing) -> Clients {
    let mut clients = Clients::default();
    let plan = ClientPlan { pace: make_pacing(Distribution::constant(10 * MS)), ..ClientPlan::writers(2, 1) };
    clients.reset(&[plan], ClientRetries::OnTimeout, 3, &mut KeyGenerator::new(1));
    clients
}

fn start_operation(clients: &mut Clients, client: u32, now: Nanos) -> NewOperation {
    clients.start_next_operation(client, now).expect("clients are open")
}

#[test]
fn open_loop_client_opens_new_session_only_when_all_sessions_are_busy() {
    let mut clients = new_clients(ClientPacing::Every);
    let (first, second) = (start_operation(&mut clients, 0, 0), start_operation(&mut clients, 0, 10 * MS));
    assert_eq!((first.next_request_delay, second.next_request_delay), (Some(10 * MS), Some(10 * MS)));
    assert_ne!(first.request.command.client(), second.request.command.client());
    clients.complete_operation(first.request.command, NodeId(0), 0, 0).expect("it waits");
    let third_command = start_operation(&mut clients, 0, 20 * MS).request.command;
    assert_eq!((third_command.client(), third_command.serial()), (first.request.command.client(), 2));
    assert_eq!(clients.pending_operation_count(), 2);
}

#[test]
fn closed_loop_client_schedules_next_request_after_response() {
    let mut clients = new_clients(ClientPacing::Think);
    let operation = start_operation(&mut clients, 1, 5);
    assert_eq!(operation.next_request_delay, None);
    let completed = clients.complete_operation(operation.request.command, NodeId(2), 0, 0);
    assert_eq!(
        completed,
        Some(CompletedOperation { client: 1, is_read: false, next_request_delay: Some(10 * MS) })
    );
    assert_eq!(
        clients.complete_operation(operation.request.command, NodeId(2), 0, 0),
        None,
        "answered twice"
    );
    assert_eq!(start_operation(&mut clients, 1, 6).request.to, NodeId(2), "who answered is asked again");
}

#[test]
fn client_follows_at_most_three_leader_redirects() {
    let mut clients = new_clients(ClientPacing::Every);
    let command = start_operation(&mut clients, 0, 0).request.command;
    let redirect_targets: Vec<_> = (0..5)
        .map(|redirect_number| {
            clients
                .handle_refusal(command, NodeId(0), Some(NodeId(redirect_number % 3)), 0)
                .map(|request| request.to.0)
        })
        .collect();
    assert_eq!(redirect_targets, [Some(0), Some(1), Some(2), None, None]);
    assert!(
        clients.handle_refusal(command, NodeId(0), None, 0).is_none()
            && clients.handle_refusal(command, NodeId(0), Some(NodeId(9)), 0).is_none()
    );
}

#[test]
fn timed_out_request_is_retried_on_next_node_until_abandoned() {
    let mut clients = new_clients(ClientPacing::Think);
    let Request { command, to, .. } = start_operation(&mut clients, 0, 0).request;
    let mut now = clients.arm_timeout(command).expect("nobody looks yet");
    let mut retry_targets = Vec::new();
    let mut action = clients.check_timeout(command.client(), now);
    while let TimeoutAction::Retry(request) = action {
        assert_eq!(request.command, command);
        retry_targets.push(request.to.0);
        now = clients.arm_timeout(command).expect("it was looked at");
        action = clients.check_timeout(command.client(), now);
    }
    assert_eq!(action, TimeoutAction::GiveUp(Some((0, 10 * MS))));
    let expected: Vec<u8> = (1..10).map(|offset| (to.0 + offset) % 3).collect();
    assert_eq!(retry_targets, expected);
    assert_ne!(start_operation(&mut clients, 0, now).request.command.client(), command.client());
}

#[test]
fn client_timeout_is_rescheduled_when_response_deadline_is_extended() {
    let mut clients = new_clients(ClientPacing::Every);
    let command = start_operation(&mut clients, 0, 0).request.command;
    let deadline = clients.arm_timeout(command);
    clients.handle_refusal(command, NodeId(0), Some(NodeId(1)), 100 * MS).expect("it follows the hint");
    assert_eq!((deadline, clients.arm_timeout(command)), (Some(500 * MS), None));
    assert_eq!(clients.check_timeout(command.client(), 500 * MS), TimeoutAction::WaitUntil(600 * MS));
    clients.complete_operation(command, NodeId(0), 0, 0);
    assert_eq!(clients.check_timeout(command.client(), 600 * MS), TimeoutAction::Idle);
}

#[test]
fn only_liveness_check_client_retries_after_clients_are_stopped() {
    let mut clients = new_clients(ClientPacing::Every);
    let command = start_operation(&mut clients, 0, 0).request.command;
    clients.arm_timeout(command);
    clients.stop_requests();
    assert!(clients.start_next_operation(0, 0).is_none());
    assert_eq!(clients.check_timeout(command.client(), 500 * MS), TimeoutAction::Idle);
    let liveness_check_command =
        clients.start_liveness_write(100 * MS, 0, &mut KeyGenerator::new(1)).request.command;
    clients.arm_timeout(liveness_check_command);
    assert!(matches!(
        clients.check_timeout(liveness_check_command.client(), 5_000 * MS),
        TimeoutAction::Retry(_)
    ));
    clients.complete_operation(liveness_check_command, NodeId(0), 0, 0);
    assert!(clients.is_no_longer_pending(liveness_check_command) && !clients.is_no_longer_pending(command));
}

#[test]
fn responses_to_unissued_commands_are_ignored() {
    let mut clients = new_clients(ClientPacing::Every);
    let operation = start_operation(&mut clients, 0, 0);
    assert!(clients.has_issued(operation.request.command));
    for command in [Command::new(0, 2), Command::new(77, 1)] {
        assert!(!clients.has_issued(command));
        assert!(clients.complete_operation(command, NodeId(0), 0, 0).is_none());
    }
    assert!(clients.handle_refusal(Command::new(77, 1), NodeId(0), Some(NodeId(0)), 0).is_none());
}

#[test]
fn request_response_and_retry_get_independent_network_randomness() {
    let mut clients = new_clients(ClientPacing::Every);
    let command = start_operation(&mut clients, 0, 0).request.command;
    let first_attempt_draws =
        [clients.draw_network_bits(command, false), clients.draw_network_bits(command, true)];
    clients.handle_refusal(command, NodeId(0), Some(NodeId(1)), 0);
    assert_ne!(first_attempt_draws[0], first_attempt_draws[1]);
    assert_ne!(first_attempt_draws[0], clients.draw_network_bits(command, false));
    assert_eq!(Chance::NEVER, ClientPlan::writers(1, 1).reads);
}

/// How a node treats a request.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Behaviour {
    Leads,
    Ignores,
    Refuses(Option<NodeId>),
}

/// Lets one request look for the leader on a network whose round trip takes 1 ms. Returns the attempts, as
/// time and node, up to the one that reaches a leader or the first after `limit`.
fn search_for_leader(nodes: &[Behaviour], seed: u64, limit: Nanos) -> Vec<(Nanos, NodeId)> {
    let mut clients = Clients::default();
    let plan =
        ClientPlan { pace: ClientPacing::Think(Distribution::constant(MS)), ..ClientPlan::writers(1, 1) };
    clients.reset(&[plan], ClientRetries::Backoff, nodes.len() as u8, &mut KeyGenerator::new(seed));
    let Request { command, mut to, .. } = start_operation(&mut clients, 0, 0).request;
    let (mut now, mut attempts, mut timers) = (0, Vec::new(), BTreeSet::new());
    loop {
        attempts.push((now, to));
        timers.extend(clients.arm_timeout(command));
        let mut next = match nodes[to.slot()] {
            _ if now > limit => return attempts,
            Behaviour::Leads => return attempts,
            Behaviour::Ignores => None,
            Behaviour::Refuses(hint) => {
                now += MS;
                clients.handle_refusal(command, to, hint, now)
            }
        };
        if next.is_none() {
            timers.extend(clients.arm_timeout(command));
        }
        while next.is_none() {
            now = now.max(timers.pop_first().expect("a pending request has a timer"));
            match clients.check_timeout(command.client(), now) {
                TimeoutAction::Idle => {}
                TimeoutAction::WaitUntil(time) => _ = timers.insert(time),
                TimeoutAction::Retry(request) => next = Some(request),
                TimeoutAction::GiveUp(_) => panic!("the client gave up its only request"),
            }
        }
        to = next.expect("the loop found one").to;
    }
}

#[test]
fn request_reaches_the_leader_whatever_the_other_nodes_do() {
    for seed in 0..2_000 {
        let key = Key::new(seed, KeyPurpose::Scenario, 0);
        let node_count = 1 + key.draw(100) % 9;
        let behaviour = |node| match key.draw(node) % 4 {
            0 => Behaviour::Ignores,
            1 => Behaviour::Refuses(None),
            // A hint may name any node, or one that does not exist.
            _ => Behaviour::Refuses(Some(NodeId((key.draw_pair(1, node) % (node_count + 1)) as u8))),
        };
        let mut nodes = Vec::from_iter((0..node_count).map(behaviour));
        nodes[(key.draw(101) % node_count) as usize] = Behaviour::Leads;
        // Each node that ignores the request costs one timeout, and each other node at most one backoff.
        let silent_count = nodes.iter().filter(|node| **node == Behaviour::Ignores).count() as u64;
        let limit = silent_count * 500 * MS + node_count * 35 * MS;
        let attempts = search_for_leader(&nodes, seed, limit);
        let (time, last) = attempts[attempts.len() - 1];
        assert!(nodes[last.slot()] == Behaviour::Leads && time <= limit, "{seed}: {nodes:?}: {attempts:?}");
    }
}

#[test]
fn client_backs_off_between_refusals_and_keeps_its_last_request() {
    let nodes = [Behaviour::Refuses(None); 3];
    let attempts = search_for_leader(&nodes, 1, 10_000 * MS);
    assert!(
        attempts.windows(2).all(|pair| (18 * MS..=33 * MS).contains(&(pair[1].0 - pair[0].0))),
        "{attempts:?}"
    );
    let circular_hints = [1, 2, 0].map(|hint| Behaviour::Refuses(Some(NodeId(hint))));
    assert!(search_for_leader(&circular_hints, 1, 1_000 * MS).len() < 200);
}

#[test]
fn silent_node_that_others_name_gets_the_request_once_per_timeout_and_delays_nothing() {
    let nodes =
        [Behaviour::Ignores, Behaviour::Refuses(Some(NodeId(0))), Behaviour::Refuses(Some(NodeId(0)))];
    let attempts = search_for_leader(&nodes, 1, 4_000 * MS);
    let to_silent_node =
        Vec::from_iter(attempts.iter().filter(|(_, to)| *to == NodeId(0)).map(|(time, _)| *time));
    assert!(to_silent_node.len() >= 7 && to_silent_node.windows(2).all(|pair| pair[1] - pair[0] >= 500 * MS));
    assert_eq!(attempts.windows(2).filter(|pair| pair[1].0 - pair[0].0 > 35 * MS).count(), 1, "{attempts:?}");
}
