//! Compares the shared state machines with a model that has one machine per node.

use super::*;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use whitewater_check::types::At;

/// An action on the states.
#[derive(Clone, Copy, Debug)]
enum StateOp {
    /// The client of this session issues its next command.
    Invoke(u32),
    /// A node applies this many entries that the cluster has agreed on.
    ApplyAgreed(u8, u64),
    /// A node applies this command at the given offset from its next index.
    ApplyDivergent(u8, Command, i64),
    /// A node applies a no-op at the next index.
    NoOp(u8),
    /// A node applies this command at the next index, even if its session says that it took effect before.
    ApplyAlways(u8, Command),
    /// A node crashes.
    Crash(u8),
    /// Reads a stored value and this command's result from a node.
    Read(u8, Command),
    /// Creates a handle and captures the state of this node, if any, under it.
    NewHandle(Option<u8>),
    /// Captures a node's state under an existing handle.
    Capture(u8, prop::sample::Index),
    /// Restores a node from an existing handle.
    Restore(u8, prop::sample::Index),
}

fn any_op() -> impl Strategy<Value = StateOp> {
    let node = || 0_u8..3;
    let command = || (0_u32..3, 1_u64..5).prop_map(|(client, serial)| Command::new(client, serial));
    prop_oneof![
        4 => (0_u32..3).prop_map(StateOp::Invoke),
        24 => (node(), 1_u64..5).prop_map(|(node, count)| StateOp::ApplyAgreed(node, count)),
        1 => (node(), command(), -2_i64..3).prop_map(|(node, command, offset)| StateOp::ApplyDivergent(node, command, offset)),
        1 => node().prop_map(StateOp::NoOp),
        1 => (node(), command()).prop_map(|(node, command)| StateOp::ApplyAlways(node, command)),
        2 => node().prop_map(StateOp::Crash),
        2 => (node(), command()).prop_map(|(node, command)| StateOp::Read(node, command)),
        2 => prop::option::weighted(0.8, node()).prop_map(StateOp::NewHandle),
        1 => (node(), any::<prop::sample::Index>()).prop_map(|(node, handle)| StateOp::Capture(node, handle)),
        3 => (node(), any::<prop::sample::Index>()).prop_map(|(node, handle)| StateOp::Restore(node, handle)),
    ]
}

/// The implementation under test, and a model with one machine per node and per handle.
struct Harness {
    states: StateMachines,
    machines: Vec<StateMachine>,
    captured: Vec<(StateName, StateMachine)>,
    checks: Checks,
    checks_enabled: bool,
    serials: [u64; 3],
}

impl Harness {
    /// Starts a run that reuses the allocations of `states`.
    fn new(checks_enabled: bool, mut states: StateMachines) -> Self {
        let mut checks = Checks::new();
        states.reset(3);
        checks.reset(3);
        let machines = vec![StateMachine::default(); 3];
        Self { states, machines, captured: Vec::new(), checks, checks_enabled, serials: [0; 3] }
    }

    fn invoke(&mut self, client: u32) {
        let serial = &mut self.serials[client as usize];
        *serial += 1;
        let command = Command::new(client, *serial);
        let operation = match *serial % 2 {
            0 => Operation::Put { key: client % 2, value: command.word() },
            _ => Operation::Append { key: client % 2, value: command.word() },
        };
        self.checks.invoked(At::default(), command, operation);
    }

    fn at(node: u8) -> At {
        At { node: NodeId(node), ..At::default() }
    }

    fn check_applied(
        &mut self,
        node: u8,
        index: Index,
        command: Option<Command>,
        outcome: ApplyOutcome,
        result: Value,
    ) {
        let model = &self.machines[usize::from(node)];
        assert_eq!(outcome, ApplyOutcome { result, hash: model.hash });
        if self.checks_enabled {
            self.checks.applied(Self::at(node), index, command, result, model.hash);
        }
    }

    /// Applies commands the way the simulator does: fast path first, then one by one.
    fn apply(&mut self, node: u8, commands: &[(Index, Option<Command>)]) {
        let mut remaining = commands.iter().copied().peekable();
        let mut reapplied = Vec::new();
        let reapplied_range = self.states.apply_canonical(
            NodeId(node),
            &mut remaining,
            &self.checks,
            |index, command, hash| {
                reapplied.push(((index, command), hash));
            },
        );
        let (first, last) = (reapplied.first(), reapplied.last());
        assert_eq!(reapplied_range, first.zip(last).map(|(((first, _), _), ((last, _), _))| *first..=*last));
        for (&(reported, hash), &(index, command)) in reapplied.iter().zip(commands) {
            let model = &mut self.machines[usize::from(node)];
            let result = model.apply(index, with_operation(command, &self.checks));
            assert_eq!((reported, hash), ((index, command), model.hash));
            assert_eq!(self.checks.first_applied(index).map(|first| first.result), Some(result));
        }
        if let Some(indexes) = reapplied_range {
            self.checks.applied_again(Self::at(node), indexes);
        }
        for (index, command) in remaining {
            let result = self.machines[usize::from(node)].apply(index, with_operation(command, &self.checks));
            let outcome = self.states.apply(NodeId(node), index, command, &self.checks);
            self.check_applied(node, index, command, outcome, result);
        }
    }

    fn apply_always(&mut self, node: u8, command: Command) {
        let Some(request) = with_operation(Some(command), &self.checks) else { return };
        let index = self.next_index(node);
        let result = self.machines[usize::from(node)].apply_always(index, request.0, request.1);
        let outcome = self.states.apply_always(NodeId(node), index, request, &self.checks);
        self.check_applied(node, index, Some(command), outcome, result);
    }

    fn next_index(&self, node: u8) -> Index {
        self.machines[usize::from(node)].applied.wrapping_add(1)
    }

    fn check_read(&mut self, node: u8, command: Command) {
        let (model, node) = (&self.machines[usize::from(node)], NodeId(node));
        let get = Operation::Get { key: command.client() % 2 };
        assert_eq!(self.states.read(node, get, &self.checks), (model.read(get), model.applied));
        assert_eq!(self.states.outcome(node, command, &self.checks), model.outcome(command));
    }

    fn new_handle(&mut self, node: Option<u8>) {
        let handle = self.states.new_handle();
        assert_eq!(handle, StateName(self.captured.len() as u64), "names are counted in every run");
        self.captured.push((handle, StateMachine::default()));
        node.into_iter().for_each(|node| self.capture(node, self.captured.len() - 1));
    }

    fn capture(&mut self, node: u8, handle: usize) {
        let (handle, machine) = &mut self.captured[handle];
        machine.clone_from(&self.machines[usize::from(node)]);
        self.states.capture(NodeId(node), *handle);
    }

    fn restore(&mut self, node: u8, handle: usize) {
        let (handle, machine) = &self.captured[handle];
        let State { applied, hash } = self.states.restore(NodeId(node), *handle);
        assert_eq!((applied, hash), (machine.applied, machine.hash));
        self.machines[usize::from(node)].clone_from(machine);
    }

    /// The command that was or will be applied first at an index.
    fn agreed_command(&self, index: Index) -> Option<Command> {
        let (client, serial) = (index as u32 % 3, self.serials[index as usize % 3]);
        let command = (serial > 0).then(|| Command::new(client, serial));
        self.checks.first_applied(index).map_or(command, |first| first.command)
    }

    fn execute(&mut self, op: StateOp) {
        match op {
            StateOp::Invoke(client) => self.invoke(client),
            StateOp::ApplyAgreed(node, count) => {
                // An earlier `ApplyDivergent` may have reached the highest index that exists.
                let indexes = (0..count).map(|offset| self.next_index(node).wrapping_add(offset));
                let commands: Vec<_> = indexes.map(|index| (index, self.agreed_command(index))).collect();
                self.apply(node, &commands);
            }
            StateOp::ApplyDivergent(node, command, offset) => {
                self.apply(node, &[(self.next_index(node).wrapping_add_signed(offset), Some(command))]);
            }
            StateOp::NoOp(node) => self.apply(node, &[(self.next_index(node), None)]),
            StateOp::ApplyAlways(node, command) => self.apply_always(node, command),
            StateOp::Crash(node) => {
                self.machines[usize::from(node)].reset();
                self.states.reset_node(NodeId(node));
            }
            StateOp::Read(node, command) => self.check_read(node, command),
            StateOp::NewHandle(node) => self.new_handle(node),
            StateOp::Capture(node, handle) if !self.captured.is_empty() => {
                let handle = handle.index(self.captured.len());
                self.capture(node, handle);
            }
            StateOp::Restore(node, handle) if !self.captured.is_empty() => {
                let handle = handle.index(self.captured.len());
                self.restore(node, handle);
            }
            StateOp::Capture(..) | StateOp::Restore(..) => {}
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 2_000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default()
    })]

    /// Compares the states with one machine for each node, with and without checks.
    #[test]
    fn shared_states_behave_like_one_machine_per_node(
        checks_enabled: bool,
        ops in prop::collection::vec(any_op(), 0..120),
        reset_at in 0_usize..120,
    ) {
        let mut harness = Harness::new(checks_enabled, StateMachines::default());
        for (i, op) in ops.into_iter().enumerate() {
            if i == reset_at {
                harness = Harness::new(checks_enabled, harness.states);
            }
            harness.execute(op);
            for (a, model) in (0..3).map(NodeId).zip(&harness.machines) {
                prop_assert_eq!(harness.states.hash(a), model.hash);
                for (b, other) in (0..3).map(NodeId).zip(&harness.machines) {
                    prop_assert_eq!(harness.states.agree(a, b), model == other);
                }
            }
        }
    }
}

#[test]
#[should_panic(expected = "unknown snapshot state 1")]
fn restoring_an_unknown_handle_panics() {
    let mut states = StateMachines::default();
    states.reset(1);
    states.new_handle();
    states.restore(NodeId(0), StateName(1));
}

#[test]
fn node_on_canonical_sequence_stores_no_state_copy() {
    let mut harness = Harness::new(true, StateMachines::default());
    let sizes = |harness: &Harness| {
        harness
            .states
            .nodes
            .iter()
            .map(|node_state| (node_state.diverged, node_state.machine.size()))
            .collect::<Vec<_>>()
    };
    for index in 1..=6 {
        harness.invoke(index % 3);
        (0..3).for_each(|node| harness.execute(StateOp::ApplyAgreed(node, 1)));
    }
    harness.execute(StateOp::Crash(2));
    harness.execute(StateOp::ApplyAgreed(2, 4));
    assert_eq!(sizes(&harness), [(false, 0); 3]);
    harness.execute(StateOp::NoOp(2));
    assert!(sizes(&harness)[2].0 && sizes(&harness)[2].1 > 0, "it has left the line");
    harness.execute(StateOp::Crash(2));
    harness.execute(StateOp::ApplyAgreed(2, 4));
    assert_eq!(sizes(&harness)[2], (false, 0), "and comes back to it");
    harness.execute(StateOp::NewHandle(Some(2)));
    harness.execute(StateOp::ApplyAgreed(2, 2));
    harness.restore(1, 0);
    assert_eq!(sizes(&harness), [(false, 0); 3]);
    let costs_no_copy = matches!(harness.states.captured[0], CapturedState::Canonical(_));
    assert!(costs_no_copy, "a state on the line");
}
