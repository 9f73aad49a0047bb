//! Implements each public trait of commit 5fab25a7, with the signatures of that commit.

/// Forwards the required methods of a trait to the value that it wraps.
pub(crate) struct Forward<T>(pub(crate) T);

mod service {
    use super::Forward;
    use whitewater_raft::Index;
    use whitewater_raft::service::{BoxError, Saved, StateMachine, Storage, Update};

    impl<T: StateMachine> StateMachine for Forward<T> {
        type Command = T::Command;
        type Output = T::Output;
        fn apply(&mut self, a: Index, b: &Self::Command) -> Self::Output {
            self.0.apply(a, b)
        }
        fn restore(&mut self, a: &[u8]) -> Result<(), BoxError> {
            self.0.restore(a)
        }
        fn snapshot(&self) -> Vec<u8> {
            self.0.snapshot()
        }
    }

    impl<C, T: Storage<C>> Storage<C> for Forward<T> {
        fn load(&mut self) -> Result<Saved<C>, BoxError> {
            self.0.load()
        }
        fn sync(&mut self) -> Result<(), BoxError> {
            self.0.sync()
        }
        fn write(&mut self, a: Update<'_, C>) -> Result<(), BoxError> {
            self.0.write(a)
        }
    }
}

mod node {
    use super::Forward;
    use whitewater_raft::{Effects, Entry, Index, Message, NodeId, Reason, Record, Snapshot, Timer};

    impl<C, T: Effects<C>> Effects<C> for Forward<T> {
        fn apply(&mut self, a: Index, b: &[Entry<C>]) {
            self.0.apply(a, b)
        }
        fn cancel_timer(&mut self, a: Timer) {
            self.0.cancel_timer(a)
        }
        fn reply(&mut self, a: Index, b: &C) {
            self.0.reply(a, b)
        }
        fn restore(&mut self, a: &Snapshot) {
            self.0.restore(a)
        }
        fn send(&mut self, a: NodeId, b: Message<'_, C>) {
            self.0.send(a, b)
        }
        fn set_timer(&mut self, a: Timer, b: Reason) {
            self.0.set_timer(a, b)
        }
        fn snapshot(&mut self) -> u64 {
            self.0.snapshot()
        }
        fn sync(&mut self) {
            self.0.sync()
        }
        fn sync_async(&mut self, a: Index) {
            self.0.sync_async(a)
        }
        fn write(&mut self, a: Record<'_, C>) {
            self.0.write(a)
        }
    }
}

mod adapters {
    use super::Forward;
    use whitewater_check::observe::{MessageInfo, Observation, Observe};
    use whitewater_check::types::{Entry, Index};
    use whitewater_sim::effects::Effects;
    use whitewater_sim::plan::SystemConfig;
    use whitewater_sim::replica::{Event, Replica, StartState, System, Unsupported};

    impl<T: Observe> Observe for Forward<T> {
        fn entry(&self, a: Index) -> Entry {
            self.0.entry(a)
        }
        fn look(&self) -> Observation {
            self.0.look()
        }
        fn seen(&mut self) {
            self.0.seen()
        }
    }

    impl<T: Observe + Default> Replica for Forward<T> {
        type Message = MessageInfo;
        fn describe(message: &MessageInfo) -> MessageInfo {
            *message
        }
        fn handle(&mut self, _: Event<'_, MessageInfo>, effects: &mut Effects<'_, Self>) {
            effects.mistaken();
        }
    }

    impl<T: Observe + Default> System for Forward<T> {
        type Replica = Self;
        fn configure(_: &SystemConfig) -> Result<Self, Unsupported> {
            Err(Unsupported("no options".to_owned()))
        }
        fn start(&self, _: StartState<'_>, _: &mut Effects<'_, Self>) -> Self {
            Self(T::default())
        }
    }
}

mod simulator {
    use super::Forward;
    use std::ops::ControlFlow;
    use whitewater_check::finding::Finding;
    use whitewater_check::observe::{Observation, Progress};
    use whitewater_check::types::{Entry, Index, Nanos, NodeId};
    use whitewater_sim::explore::{Choice, Explorer};
    use whitewater_sim::interleave::{Failure, Interleaver, Session, Task};
    use whitewater_sim::plan::Plan;
    use whitewater_sim::predicate::{ClusterView, NodeView, Predicate};
    use whitewater_sim::replica::Unsupported;
    use whitewater_sim::run::{Runner, Settings};
    use whitewater_sim::scene::{Flight, Scene, Server, Spectator, Stored};
    use whitewater_sim::verdict::Verdict;

    impl<T: ClusterView> ClusterView for Forward<T> {
        fn logs_equal(&self) -> bool {
            self.0.logs_equal()
        }
        fn marker(&self, a: usize) -> u64 {
            self.0.marker(a)
        }
        fn node(&self, a: usize) -> NodeView {
            self.0.node(a)
        }
        fn nodes(&self) -> usize {
            self.0.nodes()
        }
    }

    impl<T: Explorer> Explorer for Forward<T> {
        fn fingerprint(&self) -> u64 {
            self.0.fingerprint()
        }
        fn go(&mut self, a: usize, b: &[Choice]) {
            self.0.go(a, b)
        }
        fn judge(&mut self) -> Result<Option<Finding>, Unsupported> {
            self.0.judge()
        }
        fn judged_by(&self) -> u64 {
            self.0.judged_by()
        }
        fn look_ahead(&mut self, a: &mut dyn FnMut(Choice, u64)) -> Result<(), Unsupported> {
            self.0.look_ahead(a)
        }
        fn repeats_messages(&self) -> bool {
            self.0.repeats_messages()
        }
        fn scenario(&mut self) -> Plan {
            self.0.scenario()
        }
    }

    impl<T: Runner> Runner for Forward<T> {
        fn run(&mut self, a: Plan, b: &Settings) -> Result<Verdict, Unsupported> {
            self.0.run(a, b)
        }
    }

    impl<T: Scene> Scene for Forward<T> {
        fn covered(&self, a: NodeId) -> Index {
            self.0.covered(a)
        }
        fn entry(&self, a: NodeId, b: Index) -> Option<Entry> {
            self.0.entry(a, b)
        }
        fn flights(&self) -> Vec<Flight> {
            self.0.flights()
        }
        fn holds(&self, a: &Predicate) -> bool {
            self.0.holds(a)
        }
        fn look(&self, a: NodeId) -> Observation {
            self.0.look(a)
        }
        fn nodes(&self) -> u8 {
            self.0.nodes()
        }
        fn noted(&self) -> usize {
            self.0.noted()
        }
        fn progress(&self, a: NodeId, b: NodeId) -> Option<Progress> {
            self.0.progress(a, b)
        }
        fn reaches(&self, a: NodeId, b: NodeId) -> bool {
            self.0.reaches(a, b)
        }
        fn server(&self, a: NodeId) -> Server {
            self.0.server(a)
        }
        fn step(&self) -> u32 {
            self.0.step()
        }
        fn stored(&self, a: NodeId) -> Stored<'_> {
            self.0.stored(a)
        }
        fn stored_entry(&self, a: NodeId, b: Index) -> Option<Entry> {
            self.0.stored_entry(a, b)
        }
        fn time(&self) -> Nanos {
            self.0.time()
        }
    }

    impl<T: Spectator> Spectator for Forward<T> {
        fn sees(&mut self, a: &dyn Scene) -> ControlFlow<()> {
            self.0.sees(a)
        }
    }

    impl<T: Interleaver> Interleaver for Forward<T> {
        fn limit(&self) -> usize {
            self.0.limit()
        }
        fn open(&self) -> Box<dyn Session> {
            self.0.open()
        }
    }

    impl<T: Session> Session for Forward<T> {
        fn start(&mut self, a: usize, b: Task) {
            self.0.start(a, b)
        }
        fn wait(&mut self) -> Result<usize, Failure> {
            self.0.wait()
        }
    }
}

mod campaigns {
    use super::Forward;
    use whitewater_campaign::fuzz::{Job, Records};
    use whitewater_campaign::group::Group;
    use whitewater_report::zoo::Hunted;
    use whitewater_report::zoo::Row;
    use whitewater_systems::program::Peer;

    impl<T: Records> Records for Forward<T> {
        fn begins(&self, a: usize, b: &Job, c: u64) {
            self.0.begins(a, b, c)
        }
        fn capsule(&self, a: &str, b: &str) -> std::io::Result<String> {
            self.0.capsule(a, b)
        }
        fn failed(&self, a: &Group) {
            self.0.failed(a)
        }
    }

    impl<T: Row> Row for Forward<T> {
        fn hunted(&self) -> &Hunted {
            self.0.hunted()
        }
    }

    impl<T: Peer> Peer for Forward<T> {
        fn ask(&mut self, a: &[u8], b: &mut String) -> Result<(), String> {
            self.0.ask(a, b)
        }
        fn unasked(&mut self) -> Option<String> {
            self.0.unasked()
        }
    }
}
