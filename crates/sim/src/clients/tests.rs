//! Tests what clients do when a node answers, refuses, or stays silent.

use super::*;
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::draws::Chance;

const MS: Nanos = 1_000_000;

fn new_clients(make_pacing: fn(Distribution) -> ClientPacing) -> Clients {
    let mut clients = Clients::default();
    let plan = ClientPlan { pace: make_pacing(Distribution::constant(10 * MS)), ..ClientPlan::writers(2, 1) };
    clients.reset(&[plan], 3, &KeyGenerator::new(1));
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
    clients.complete_operation(first.request.command, NodeId(0), 0).expect("it waits");
    let third_command = start_operation(&mut clients, 0, 20 * MS).request.command;
    assert_eq!((third_command.client(), third_command.serial()), (first.request.command.client(), 2));
    assert_eq!((clients.completed_operation_count(), clients.pending_operation_count()), (1, 2));
}

#[test]
fn closed_loop_client_schedules_next_request_after_response() {
    let mut clients = new_clients(ClientPacing::Think);
    let operation = start_operation(&mut clients, 1, 5);
    assert_eq!(operation.next_request_delay, None);
    let completed = clients.complete_operation(operation.request.command, NodeId(2), 0);
    assert_eq!(
        completed,
        Some(CompletedOperation { client: 1, invoked_at: 5, next_request_delay: Some(10 * MS) })
    );
    assert_eq!(clients.complete_operation(operation.request.command, NodeId(2), 0), None, "answered twice");
    assert_eq!(start_operation(&mut clients, 1, 6).request.to, NodeId(2), "who answered is asked again");
}

#[test]
fn client_follows_at_most_three_leader_redirects() {
    let mut clients = new_clients(ClientPacing::Every);
    let command = start_operation(&mut clients, 0, 0).request.command;
    let redirect_targets: Vec<_> = (0..5)
        .map(|redirect_number| {
            clients.handle_redirect(command, Some(NodeId(redirect_number % 3))).map(|request| request.to.0)
        })
        .collect();
    assert_eq!(redirect_targets, [Some(0), Some(1), Some(2), None, None]);
    assert!(
        clients.handle_redirect(command, None).is_none()
            && clients.handle_redirect(command, Some(NodeId(9))).is_none()
    );
}

#[test]
fn timed_out_request_is_retried_on_next_node_until_abandoned() {
    let mut clients = new_clients(ClientPacing::Think);
    let Request { command, to, .. } = start_operation(&mut clients, 0, 0).request;
    let mut now = clients.arm_timeout(command, 0).expect("nobody looks yet");
    let mut retry_targets = Vec::new();
    let mut action = clients.check_timeout(command.client(), now);
    while let TimeoutAction::Retry(request) = action {
        assert_eq!(request.command, command);
        retry_targets.push(request.to.0);
        now = clients.arm_timeout(command, now).expect("it was looked at");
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
    let deadline = clients.arm_timeout(command, 0);
    assert_eq!((deadline, clients.arm_timeout(command, 100 * MS)), (Some(500 * MS), None));
    assert_eq!(clients.check_timeout(command.client(), 500 * MS), TimeoutAction::WaitUntil(600 * MS));
    clients.complete_operation(command, NodeId(0), 0);
    assert_eq!(clients.check_timeout(command.client(), 600 * MS), TimeoutAction::Idle);
}

#[test]
fn only_liveness_check_client_retries_after_clients_are_stopped() {
    let mut clients = new_clients(ClientPacing::Every);
    let command = start_operation(&mut clients, 0, 0).request.command;
    clients.arm_timeout(command, 0);
    clients.stop_requests();
    assert!(clients.start_next_operation(0, 0).is_none());
    assert_eq!(clients.check_timeout(command.client(), 500 * MS), TimeoutAction::Idle);
    let liveness_check_command =
        clients.start_liveness_write(100 * MS, 0, &KeyGenerator::new(1)).request.command;
    clients.arm_timeout(liveness_check_command, 0);
    assert!(matches!(
        clients.check_timeout(liveness_check_command.client(), 5_000 * MS),
        TimeoutAction::Retry(_)
    ));
    clients.complete_operation(liveness_check_command, NodeId(0), 0);
    assert!(clients.is_no_longer_pending(liveness_check_command) && !clients.is_no_longer_pending(command));
}

#[test]
fn responses_to_unissued_commands_are_ignored() {
    let mut clients = new_clients(ClientPacing::Every);
    let operation = start_operation(&mut clients, 0, 0);
    assert!(clients.has_issued(operation.request.command));
    for command in [Command::new(0, 2), Command::new(77, 1)] {
        assert!(!clients.has_issued(command));
        assert!(clients.complete_operation(command, NodeId(0), 0).is_none());
    }
    assert!(clients.handle_redirect(Command::new(77, 1), Some(NodeId(0))).is_none());
}

#[test]
fn request_response_and_retry_get_independent_network_randomness() {
    let mut clients = new_clients(ClientPacing::Every);
    let command = start_operation(&mut clients, 0, 0).request.command;
    let first_attempt_draws =
        [clients.draw_network_bits(command, false), clients.draw_network_bits(command, true)];
    clients.handle_redirect(command, Some(NodeId(1)));
    assert_ne!(first_attempt_draws[0], first_attempt_draws[1]);
    assert_ne!(first_attempt_draws[0], clients.draw_network_bits(command, false));
    assert_eq!(Chance::NEVER, ClientPlan::writers(1, 1).reads);
}
