//! Compares `StateMachines`, which shares state between nodes, with a model that has one state
//! machine per node.

use super::*;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use whitewater_check::types::At;

/// A randomly generated operation on `StateMachines`. Each `u8` field is a node ID.
#[derive(Clone, Copy, Debug)]
enum StateMachineOp {
    /// The client with the given ID issues its next command.
    IssueCommand(u32),
    /// A node applies the given number of committed entries.
    ApplyCommitted(u8, u64),
    /// A node applies an arbitrary command, at the given offset from the node's next index.
    ApplyArbitrary(u8, Command, i64),
    /// A node applies a no-op at the next index.
    ApplyNoOp(u8),
    /// A node applies the given command at its next index, without session deduplication.
    ApplyWithoutDedup(u8, Command),
    /// A node crashes.
    Crash(u8),
    /// Reads a stored value and the given command's result from a node.
    Read(u8, Command),
    /// Creates a state handle and, if a node is given, saves that node's state under the handle.
    NewHandle(Option<u8>),
    /// Captures a node's state under an existing handle.
    Capture(u8, prop::sample::Index),
    /// Restores a node from an existing handle.
    Restore(u8, prop::sample::Index),
}

fn op_strategy() -> impl Strategy<Value = StateMachineOp> {
    let node_strategy = || 0_u8..3;
    let command_strategy = || (0_u32..3, 1_u64..5).prop_map(|(client, serial)| Command::new(client, serial));
    prop_oneof![
        4 => (0_u32..3).prop_map(StateMachineOp::IssueCommand),
        24 => (node_strategy(), 1_u64..5).prop_map(|(node, count)| StateMachineOp::ApplyCommitted(node, count)),
        1 => (node_strategy(), command_strategy(), -2_i64..3).prop_map(|(node, command, offset)| StateMachineOp::ApplyArbitrary(node, command, offset)),
        1 => node_strategy().prop_map(StateMachineOp::ApplyNoOp),
        1 => (node_strategy(), command_strategy()).prop_map(|(node, command)| StateMachineOp::ApplyWithoutDedup(node, command)),
        2 => node_strategy().prop_map(StateMachineOp::Crash),
        2 => (node_strategy(), command_strategy()).prop_map(|(node, command)| StateMachineOp::Read(node, command)),
        2 => prop::option::weighted(0.8, node_strategy()).prop_map(StateMachineOp::NewHandle),
        1 => (node_strategy(), any::<prop::sample::Index>()).prop_map(|(node, handle)| StateMachineOp::Capture(node, handle)),
        3 => (node_strategy(), any::<prop::sample::Index>()).prop_map(|(node, handle)| StateMachineOp::Restore(node, handle)),
    ]
}

/// The `StateMachines` under test, and a model with a full state machine for each node and each
/// saved state.
struct StateMachineHarness {
    state_machines: StateMachines,
    model_machines: Vec<StateMachine>,
    model_snapshots: Vec<(StateName, StateMachine)>,
    checks: Checks,
    checks_enabled: bool,
    last_serials: [u64; 3],
}

impl StateMachineHarness {
    /// Starts a run that reuses the allocations of `state_machines`.
    fn new(checks_enabled: bool, mut state_machines: StateMachines) -> Self {
        let mut checks = Checks::new();
        state_machines.reset(3);
        checks.reset(3);
        let model_machines = vec![StateMachine::default(); 3];
        Self {
            state_machines,
            model_machines,
            model_snapshots: Vec::new(),
            checks,
            checks_enabled,
            last_serials: [0; 3],
        }
    }

    fn issue_command(&mut self, client: u32) {
        let serial = &mut self.last_serials[client as usize];
        *serial += 1;
        let command = Command::new(client, *serial);
        let operation = match *serial % 2 {
            0 => Operation::Put { key: client % 2, value: command.word() },
            _ => Operation::Append { key: client % 2, value: command.word() },
        };
        self.checks.on_invoke(At::default(), command, operation);
    }

    fn step_on_node(node: u8) -> At {
        At { node: NodeId(node), ..At::default() }
    }

    fn check_applied(
        &mut self,
        node: u8,
        index: Index,
        command: Option<Command>,
        outcome: ApplyOutcome,
        expected_result: Value,
    ) {
        let model = &self.model_machines[usize::from(node)];
        assert_eq!(outcome, ApplyOutcome { result: expected_result, state_hash: model.state_hash });
        if self.checks_enabled {
            self.checks.on_apply(Self::step_on_node(node), index, command, expected_result, model.state_hash);
        }
    }

    /// Applies commands the way the simulator does: fast path first, then one by one.
    fn apply(&mut self, node: u8, commands: &[(Index, Option<Command>)]) {
        let mut remaining_commands = commands.iter().copied().peekable();
        let mut fast_path_entries = Vec::new();
        let fast_path_range = self.state_machines.apply_shared_prefix(
            NodeId(node),
            &mut remaining_commands,
            &self.checks,
            |index, command, hash| {
                fast_path_entries.push(((index, command), hash));
            },
        );
        let (first_entry, last_entry) = (fast_path_entries.first(), fast_path_entries.last());
        assert_eq!(
            fast_path_range,
            first_entry
                .zip(last_entry)
                .map(|(((first_index, _), _), ((last_index, _), _))| *first_index..=*last_index)
        );
        for (&(reported_entry, hash), &(index, command)) in fast_path_entries.iter().zip(commands) {
            let model = &mut self.model_machines[usize::from(node)];
            let result = model.apply(index, pair_with_operation(command, &self.checks));
            assert_eq!((reported_entry, hash), ((index, command), model.state_hash));
            assert_eq!(
                self.checks.first_applied(index).map(|first_application| first_application.result),
                Some(result)
            );
        }
        if let Some(indexes) = fast_path_range {
            self.checks.on_reapply(Self::step_on_node(node), indexes);
        }
        for (index, command) in remaining_commands {
            let result = self.model_machines[usize::from(node)]
                .apply(index, pair_with_operation(command, &self.checks));
            let outcome = self.state_machines.apply(NodeId(node), index, command, &self.checks);
            self.check_applied(node, index, command, outcome, result);
        }
    }

    fn apply_without_dedup(&mut self, node: u8, command: Command) {
        let Some(request) = pair_with_operation(Some(command), &self.checks) else { return };
        let index = self.next_index(node);
        let result = self.model_machines[usize::from(node)].apply_without_dedup(index, request.0, request.1);
        let outcome = self.state_machines.apply_without_dedup(NodeId(node), index, request, &self.checks);
        self.check_applied(node, index, Some(command), outcome, result);
    }

    fn next_index(&self, node: u8) -> Index {
        self.model_machines[usize::from(node)].last_applied.wrapping_add(1)
    }

    fn check_read(&mut self, node: u8, command: Command) {
        let (model, node) = (&self.model_machines[usize::from(node)], NodeId(node));
        let get_operation = Operation::Get { key: command.client() % 2 };
        assert_eq!(
            self.state_machines.read(node, get_operation, &self.checks),
            (model.read(get_operation), model.last_applied)
        );
        assert_eq!(
            self.state_machines.applied_request(node, command, &self.checks),
            model.cached_result_of(command)
        );
    }

    fn new_handle(&mut self, node: Option<u8>) {
        let handle = self.state_machines.new_handle();
        assert_eq!(handle, StateName(self.model_snapshots.len() as u64), "names are counted in every run");
        self.model_snapshots.push((handle, StateMachine::default()));
        node.into_iter().for_each(|node| self.capture(node, self.model_snapshots.len() - 1));
    }

    fn capture(&mut self, node: u8, handle_index: usize) {
        let (handle, machine) = &mut self.model_snapshots[handle_index];
        machine.clone_from(&self.model_machines[usize::from(node)]);
        self.state_machines.capture(NodeId(node), *handle);
    }

    fn restore(&mut self, node: u8, handle_index: usize) {
        let (handle, machine) = &self.model_snapshots[handle_index];
        let StateMachineState { applied, hash } = self.state_machines.restore(NodeId(node), *handle);
        assert_eq!((applied, hash), (machine.last_applied, machine.state_hash));
        self.model_machines[usize::from(node)].clone_from(machine);
    }

    /// Returns the command that was first applied at `index`, or chooses a command if no node has
    /// applied that index yet.
    fn committed_command(&self, index: Index) -> Option<Command> {
        let (client, serial) = (index as u32 % 3, self.last_serials[index as usize % 3]);
        let command = (serial > 0).then(|| Command::new(client, serial));
        self.checks.first_applied(index).map_or(command, |first_application| first_application.command)
    }

    fn execute(&mut self, op: StateMachineOp) {
        match op {
            StateMachineOp::IssueCommand(client) => self.issue_command(client),
            StateMachineOp::ApplyCommitted(node, count) => {
                // Wrap around, because an earlier `ApplyArbitrary` may have moved the node's applied index to
                // `u64::MAX`.
                let indexes = (0..count).map(|offset| self.next_index(node).wrapping_add(offset));
                let commands: Vec<_> = indexes.map(|index| (index, self.committed_command(index))).collect();
                self.apply(node, &commands);
            }
            StateMachineOp::ApplyArbitrary(node, command, offset) => {
                self.apply(node, &[(self.next_index(node).wrapping_add_signed(offset), Some(command))]);
            }
            StateMachineOp::ApplyNoOp(node) => self.apply(node, &[(self.next_index(node), None)]),
            StateMachineOp::ApplyWithoutDedup(node, command) => self.apply_without_dedup(node, command),
            StateMachineOp::Crash(node) => {
                self.model_machines[usize::from(node)].reset();
                self.state_machines.reset_node(NodeId(node));
            }
            StateMachineOp::Read(node, command) => self.check_read(node, command),
            StateMachineOp::NewHandle(node) => self.new_handle(node),
            StateMachineOp::Capture(node, handle) if !self.model_snapshots.is_empty() => {
                let handle = handle.index(self.model_snapshots.len());
                self.capture(node, handle);
            }
            StateMachineOp::Restore(node, handle) if !self.model_snapshots.is_empty() => {
                let handle = handle.index(self.model_snapshots.len());
                self.restore(node, handle);
            }
            StateMachineOp::Capture(..) | StateMachineOp::Restore(..) => {}
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: if std::env::var_os("LARGE_SAMPLES").is_some() { 2_000 } else { 400 },
        rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default()
    })]

    /// Runs random operations on `StateMachines` and on the model, with checks enabled or disabled.
    #[test]
    fn shared_state_machine_behaves_like_a_separate_state_machine_per_node(
        checks_enabled: bool,
        ops in prop::collection::vec(op_strategy(), 0..120),
        reset_before_op in 0_usize..120,
    ) {
        let mut harness = StateMachineHarness::new(checks_enabled, StateMachines::default());
        for (i, op) in ops.into_iter().enumerate() {
            if i == reset_before_op {
                harness = StateMachineHarness::new(checks_enabled, harness.state_machines);
            }
            harness.execute(op);
            for (a, model) in (0..3).map(NodeId).zip(&harness.model_machines) {
                prop_assert_eq!(harness.state_machines.state_hash(a), model.state_hash);
                for (b, other_model) in (0..3).map(NodeId).zip(&harness.model_machines) {
                    prop_assert_eq!(harness.state_machines.have_same_state(a, b), model == other_model);
                }
            }
        }
    }
}

#[test]
#[should_panic(expected = "unknown snapshot state 1")]
fn restoring_an_unknown_snapshot_handle_panics() {
    let mut state_machines = StateMachines::default();
    state_machines.reset(1);
    state_machines.new_handle();
    state_machines.restore(NodeId(0), StateName(1));
}

#[test]
fn node_applying_same_commands_as_others_stores_no_state_machine_copy() {
    let mut harness = StateMachineHarness::new(true, StateMachines::default());
    let own_machine_sizes = |harness: &StateMachineHarness| {
        harness
            .state_machines
            .node_states
            .iter()
            .map(|node_state| (node_state.has_own_machine, node_state.machine.stored_item_count()))
            .collect::<Vec<_>>()
    };
    for index in 1..=6 {
        harness.issue_command(index % 3);
        (0..3).for_each(|node| harness.execute(StateMachineOp::ApplyCommitted(node, 1)));
    }
    harness.execute(StateMachineOp::Crash(2));
    harness.execute(StateMachineOp::ApplyCommitted(2, 4));
    assert_eq!(own_machine_sizes(&harness), [(false, 0); 3]);
    harness.execute(StateMachineOp::ApplyNoOp(2));
    assert!(own_machine_sizes(&harness)[2].0 && own_machine_sizes(&harness)[2].1 > 0, "it has left the line");
    harness.execute(StateMachineOp::Crash(2));
    harness.execute(StateMachineOp::ApplyCommitted(2, 4));
    assert_eq!(own_machine_sizes(&harness)[2], (false, 0), "and comes back to it");
    harness.execute(StateMachineOp::NewHandle(Some(2)));
    harness.execute(StateMachineOp::ApplyCommitted(2, 2));
    harness.restore(1, 0);
    assert_eq!(own_machine_sizes(&harness), [(false, 0); 3]);
    let is_shared_state =
        matches!(harness.state_machines.captured_states.retained()[0], CapturedState::Shared(_));
    assert!(is_shared_state, "a state on the line");
}
