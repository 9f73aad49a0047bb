//! Begins and ends faults, and keeps the nodes and links in step with the [list](crate::active_faults) of active ones.

use crate::action_reports::{IdleAction, NoEffect};
use crate::active_faults::{ActiveFault, Fault, FaultKind, NodeFault};
use crate::environment::Environment;
use crate::node::disk::DiskCondition;
use crate::node::process::Process;
use crate::record::periods::FaultKey;
use crate::record::trace::{RecordDetail, RecordKind};
use crate::replica::System;
use crate::world::World;
use crate::world::faults::FollowUp;
use crate::world::faults::applied::Applied;
use crate::world::scene::ClusterState;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::Interference;
use whitewater_scenario::text::nodes_in_mask;

/// Adds a fault to the list, and schedules its end.
pub(crate) fn begin<S: System>(world: &mut World<S>, active: ActiveFault) {
    world.faults.add(active);
    if let Some(end) = active.end {
        world.schedule_follow_up(end - world.environment.now, FollowUp::End(active.fault));
    }
    // Each action has its own way to bring a node down, and the list only keeps it down.
    if let FaultKind::Node(condition) = active.fault.kind
        && condition != NodeFault::Down
    {
        update_nodes(world, condition, active.fault.nodes);
    }
}

/// Like [`begin`], for one step of a `flap` or a `swizzle`. Such an action has an effect if any of its steps has.
pub(super) fn begin_step<S: System>(
    world: &mut World<S>,
    action: IdleAction,
    step: Applied,
    duration: Nanos,
) {
    let fault = step.fault.expect("a step lasts");
    let now = world.environment.now;
    let step = step
        .unless(now >= world.plan.run_for, NoEffect::TooLate)
        .unless(has_only_idle_links(world, fault), NoEffect::NodeDown);
    match step.no_effect {
        None => world.environment.action_reports.record_late_effect(action),
        Some(reason) => world.environment.action_reports.record_idle_step(action, reason),
    }
    let active = ActiveFault {
        awaits_start: step.no_effect == Some(NoEffect::NodeDown),
        idle_action: step.no_effect.map(|_| action),
        ..ActiveFault::part(fault, Some(now.saturating_add(duration)))
    };
    begin(world, active);
}

/// Ends a fault whose time is over, unless a repair or the recovery check has ended it.
pub(super) fn expire<S: System>(world: &mut World<S>, fault: Fault) {
    let is_same = |active: &ActiveFault| active.fault == fault;
    if let FaultKind::Node(condition) = fault.kind {
        let ended = world.faults.remove(is_same).pop();
        let mut nodes = ended.map_or(0, |active| active.held_nodes);
        if world.faults.ends_together {
            nodes = free_from_similar_faults(world, condition, fault.nodes);
        }
        // The end of a crash also restarts a node that had halted before it.
        if let (Some(mut active), NodeFault::Down) = (ended, condition)
            && nodes
                & world.faults.held(NodeFault::DISK_ERRORS)
                & !world.faults.held(NodeFault::Down)
                & !world.view().live_nodes()
                != 0
        {
            active.report_effect(&mut world.environment.action_reports);
        }
        update_nodes(world, condition, nodes);
        // A node that has halted on a disk error returns once its disk works.
        if let NodeFault::DiskErrors(_) = condition {
            let processes = &world.environment.processes;
            let repaired = world
                .view()
                .nodes_where(|node| processes[node.slot()].disk.condition == DiskCondition::Healthy);
            let halted = nodes & !repaired & !world.view().live_nodes() & !world.faults.held(NodeFault::Down);
            update_nodes(world, NodeFault::Down, nodes & repaired);
            // These would have returned now, so the fault that keeps them down has an effect.
            for node in nodes_in_mask(halted) {
                if let Some(active) = world.faults.deciding(condition, node)
                    && active.outlasts(world.environment.now)
                {
                    active.report_effect(&mut world.environment.action_reports);
                }
            }
        }
    } else {
        if fault.kind == FaultKind::Partition {
            world.heal_partition(fault.id);
        }
        end_where(world, is_same);
    }
}

/// Ends a fault as `"compose_faults": false` does. Returns the nodes that it frees.
fn free_from_similar_faults<S: System>(world: &mut World<S>, condition: NodeFault, mut nodes: u64) -> u64 {
    if condition == NodeFault::Down {
        for exit in world.faults.iter().filter(|other| other.is_exit && other.outlasts(world.environment.now))
        {
            nodes &= !exit.held_nodes;
        }
    } else if let NodeFault::DiskErrors(_) = condition {
        free(world, NodeFault::Down, nodes);
    }
    free(world, condition, nodes);
    nodes
}

/// Takes `nodes` out of all faults like `condition`. Returns true if there was one.
pub(super) fn free<S: System>(world: &mut World<S>, condition: NodeFault, nodes: u64) -> bool {
    let (environment, mut has_freed) = (&mut world.environment, false);
    world.faults.free(condition, nodes, |fault, freed_nodes| {
        fault.report_end(&mut environment.action_reports, freed_nodes, environment.now);
        has_freed = true;
    });
    has_freed
}

/// Ends a condition of `nodes`, however many faults cause it. Returns true if any did.
pub(crate) fn repair<S: System>(world: &mut World<S>, condition: NodeFault, nodes: u64) -> bool {
    let has_freed = free(world, condition, nodes);
    update_nodes(world, condition, nodes);
    has_freed
}

/// Gives `nodes` the condition that their active faults say.
pub(crate) fn update_nodes<S: System>(world: &mut World<S>, condition: NodeFault, nodes: u64) {
    world.for_each_node(nodes, |world, node| match (deciding_fault(world, condition, node), condition) {
        (Some(NodeFault::Down), _) => {}
        (Some(NodeFault::Pause), _) => world.pause(node),
        (Some(NodeFault::DiskStall), _) => world.stall_disk(node),
        (Some(NodeFault::DiskErrors(errors)), _) => world.set_disk_condition(node, errors),
        (Some(NodeFault::Drift(rate)), _) => world.set_clock_rate(node, Some(rate)),
        (None, NodeFault::Down) => world.restart(node.bit()),
        (None, NodeFault::Pause) => world.resume(node.bit()),
        (None, NodeFault::DiskStall) => world.unstall_disk(node),
        (None, NodeFault::DiskErrors(_)) => world.set_disk_condition(node, DiskCondition::Healthy),
        (None, NodeFault::Drift(_)) => world.set_clock_rate(node, None),
    });
}

/// Panics unless the flags of the nodes and links say what the list says. Call it between two events.
pub(crate) fn assert_flags_agree<S: System>(world: &World<S>) {
    let faults = &world.faults;
    let environment = &world.environment;
    let view = world.view();
    let nodes_where = |has_flag: fn(&Process) -> bool| {
        view.nodes_where(|node| has_flag(&environment.processes[node.slot()]))
    };
    assert_eq!(
        nodes_where(|process| process.disk.is_stalled),
        faults.held(NodeFault::DiskStall),
        "stalled disks"
    );
    assert_eq!(
        nodes_where(|process| process.disk.condition != DiskCondition::Healthy),
        faults.held(NodeFault::DISK_ERRORS),
        "failing disks"
    );
    // Without `compose_faults`, a node that starts during a pause is not paused again.
    let running_nodes =
        if faults.ends_together { nodes_where(|process| process.is_paused) } else { view.live_nodes() };
    assert_eq!(
        nodes_where(|process| process.is_paused),
        faults.held(NodeFault::Pause) & running_nodes,
        "paused nodes"
    );
    let partitions = faults.iter().filter(|active| active.fault.kind == FaultKind::Partition);
    assert_eq!(
        Vec::from_iter(environment.network.partition_ids()),
        Vec::from_iter(partitions.map(|active| active.fault.id)),
        "partitions"
    );
}

/// Finds the fault that decides this condition of `node`, and records that it has an effect.
fn deciding_fault<S: System>(world: &mut World<S>, condition: NodeFault, node: NodeId) -> Option<NodeFault> {
    let (active, environment) = (world.faults.deciding(condition, node)?, &mut world.environment);
    let FaultKind::Node(deciding) = active.fault.kind else {
        unreachable!("only faults of nodes hold nodes")
    };
    // A node whose crash is still to come is not kept down.
    let is_awaited = deciding == NodeFault::Down && environment.processes[node.slot()].is_up;
    if !is_awaited && idle_reason(environment, deciding, node).is_none() && active.outlasts(environment.now) {
        active.report_effect(&mut environment.action_reports);
    }
    Some(deciding)
}

/// Why a fault changes nothing on this node for now, even if no other fault is like it.
pub(super) fn idle_reason(environment: &Environment, fault: NodeFault, node: NodeId) -> Option<NoEffect> {
    let process = &environment.processes[node.slot()];
    match fault {
        NodeFault::Down => None,
        NodeFault::Drift(rate) => process.clock.has_only_rate(rate).then_some(NoEffect::NoChange),
        NodeFault::Pause | NodeFault::DiskStall | NodeFault::DiskErrors(_) => {
            (!process.is_up).then_some(NoEffect::NodeDown)
        }
    }
}

/// Returns true if this is a fault of links, and each of them has an end that is down.
pub(super) fn has_only_idle_links<S: System>(world: &World<S>, fault: Fault) -> bool {
    // The clients of a region use the links of its nodes, whether those run or not.
    if !world.environment.client_routes.is_empty() {
        return false;
    }
    let live_nodes = world.view().live_nodes();
    let affects_any = |senders: u64| match fault.kind {
        FaultKind::Partition => world.environment.network.adds_cut(fault.id, senders, live_nodes),
        FaultKind::Clog | FaultKind::LinkCut | FaultKind::SlowLinks => fault.nodes & senders != 0,
        FaultKind::Node(_)
        | FaultKind::Filter(_)
        | FaultKind::Straggle
        | FaultKind::SlowDisk
        | FaultKind::Throttle => true,
    };
    // What a node sent just before its crash is still in flight.
    !affects_any(live_nodes)
        && !affects_any(
            world.cluster_view().flights().iter().fold(0, |nodes, flight| nodes | flight.from.bit()),
        )
}

/// Records that the faults of a node's disk and links have an effect, because the node starts while they last.
pub(super) fn report_faults_at_start<S: System>(world: &mut World<S>, node: NodeId) {
    let live_nodes = world.view().live_nodes() | node.bit();
    let environment = &mut world.environment;
    let mut report = |active: &mut ActiveFault| {
        if active.outlasts(environment.now) {
            active.report_effect(&mut environment.action_reports);
        }
    };
    for condition in [NodeFault::DiskStall, NodeFault::DISK_ERRORS] {
        if let Some(active) = world.faults.deciding(condition, node) {
            report(active);
        }
    }
    for active in world.faults.iter_mut().filter(|active| active.idle_action.is_some()) {
        let Fault { id, kind, nodes } = active.fault;
        let takes_effect = match kind {
            FaultKind::Partition => environment.network.adds_cut(id, live_nodes, live_nodes),
            FaultKind::SlowDisk | FaultKind::Clog | FaultKind::LinkCut | FaultKind::SlowLinks => {
                active.awaits_start && nodes & node.bit() != 0
            }
            FaultKind::Node(_) | FaultKind::Filter(_) | FaultKind::Straggle | FaultKind::Throttle => false,
        };
        // The recovery check restarts nodes too, and only a standing fault is meant for it.
        if takes_effect && (active.is_standing || environment.now < world.plan.run_for) {
            report(active);
        }
    }
}

/// Ends the selected faults, and returns them. The caller traces the end of partitions, and updates the nodes.
pub(crate) fn end_where<S: System>(
    world: &mut World<S>,
    has_ended: impl Fn(&ActiveFault) -> bool,
) -> Vec<ActiveFault> {
    let live_nodes = world.view().live_nodes();
    let mut ended = world.faults.remove(has_ended);
    let environment = &mut world.environment;
    for active in &mut ended {
        let Fault { id, kind, nodes } = active.fault;
        conclude(environment, active);
        active.report_end(&mut environment.action_reports, active.held_nodes, environment.now);
        environment.note_fault_end(FaultKey::Id(id));
        match kind {
            FaultKind::Partition => _ = environment.network.remove_partition(id),
            FaultKind::SlowLinks | FaultKind::SlowDisk => environment.slowdowns.end(|other| other == id),
            FaultKind::Throttle => environment.capacity.throttles.retain(|throttle| throttle.id != id),
            // The start of the recovery check has one record for all that it ends.
            FaultKind::Clog if world.recovery.is_none() => {
                for node in nodes_in_mask(nodes) {
                    environment.trace_node_event(node, RecordKind::Unclogged, RecordDetail::default());
                }
            }
            FaultKind::Node(_)
            | FaultKind::Clog
            | FaultKind::LinkCut
            | FaultKind::Filter(_)
            | FaultKind::Straggle => {}
        }
    }
    if ended.iter().any(|active| active.fault.kind == FaultKind::Throttle) {
        environment.update_rates();
    }
    // A partition that has only repeated another may now cut links by itself.
    for other in world.faults.iter_mut().filter(|other| other.fault.kind == FaultKind::Partition) {
        if other.idle_action.is_some()
            && other.outlasts(environment.now)
            && (other.is_standing || environment.now < world.plan.run_for)
            && environment.network.adds_cut(other.fault.id, live_nodes, live_nodes)
        {
            other.report_effect(&mut environment.action_reports);
        }
    }
    // These end together, so that their messages are released in the order in which they were held.
    let has_ended = |id| ended.iter().any(|active| active.fault.id == id);
    let released = environment.interceptor.end_interceptions(has_ended);
    let of_clients = environment.interceptor.client_filters.end(has_ended);
    if !released.is_empty() || !of_clients.is_empty() {
        environment.trace_cluster_event(RecordKind::Released, (released.len() + of_clients.len()) as u64, 0);
        environment.schedule_released_messages(released);
        for arrival in of_clients {
            environment.schedule(arrival.delay, arrival.event);
        }
    }
    ended
}

/// Completes the reports of the faults that last until the end of the run.
pub(crate) fn conclude_remaining<S: System>(world: &mut World<S>) {
    for active in world.faults.iter_mut() {
        conclude(&mut world.environment, active);
    }
    let end = world.environment.now.min(world.plan.run_for);
    for replacement in
        world.admin_requests.disk_replacements.iter().filter(|replacement| !replacement.completed)
    {
        if let Some(index) = replacement.entry {
            world.environment.action_reports.timeline[index].cut_short.push((end, replacement.node.bit()));
        }
    }
}

/// Records what a message filter has matched, and keeps a fault without an effect from being drawn.
fn conclude(environment: &mut Environment, active: &mut ActiveFault) {
    let (Fault { id, kind, .. }, reports) = (active.fault, &mut environment.action_reports);
    if matches!(kind, FaultKind::Filter(Interference::Duplicate(_))) && environment.connections.are_enabled()
    {
        reports.record_no_effect(active.origin, NoEffect::OrderedLink);
    } else if matches!(kind, FaultKind::Filter(_) | FaultKind::Straggle) {
        let tally = environment.interceptor.tally(id);
        match tally.no_effect() {
            None => active.report_effect(reports),
            Some(reason) => reports.record_no_effect(active.origin, reason),
        }
        if let Some(report) = reports.of(active.origin) {
            *report.message_count.get_or_insert(0) += u64::from(tally.affected);
            for kind in tally.other_kinds() {
                if report.no_effect.is_some() && !report.sent_kinds.contains(&kind) {
                    report.sent_kinds.push(kind);
                }
            }
        }
    }
    if active.idle_action.is_some()
        && let Some(fault_log) = &mut environment.trace.fault_log
    {
        fault_log.discard(FaultKey::Id(id));
    }
}
