//! Every Rust name that the user documentation shows, by the path that it shows. If this file needs an edit to compile,
//! so do the programs of users, and `docs/reference/upgrading.md` must give the step.
//!
//! The templates and the examples, which are compiled too, use the methods and the fields.

#![expect(unused_imports, reason = "the test is that the paths resolve")]

mod adapters {
    use whitewater::check::membership::{Membership, QuorumSizes};
    use whitewater::prelude::{
        Ability, Command, Effects, Entry, Event, HardState, Index, MessageInfo, MessageKind, Nanos, NodeId,
        NotLeader, Observation, Observe, Progress, Property, Replica, Role, Runner, Simulation, Snapshot,
        StartState, StateName, System, SystemConfig, Term, Timer, Transferred, Trial, Unsupported,
        fingerprint,
    };
    use whitewater::sim::draws::mix;
    use whitewater::sim::replica::{ElectionTimer, Limitation};
    use whitewater::{SystemEntry, assert_machine, assert_store, assert_suite, machine, main_with, store};
    use whitewater_sim::decoded;
}

mod node {
    use whitewater_raft::{
        Body, Config, Effects, Entry, Extension, Features, HardState, Index, Log, Members, MembershipError,
        Message, Mode, Node, NodeId, NodeSet, Progress, Reason, Record, Refused, Role, Snapshot, State,
        Stored, Suffix, Term, Time, Timer, Verdict,
    };
    use whitewater_raft::{effects, features, log, members, message, node, progress, state, types};
}

mod service {
    use whitewater_raft::service::{
        BoxError, Builder, ClusterId, Envelope, Error, Event, FollowerStatus, FrozenState, HardState, Index,
        LogEntry, Members, MemoryStorage, NodeId, NodeSet, Output, Payload, Raft, RequestId, Role, Saved,
        SavedSnapshot, Session, SessionCommand, SessionError, SessionStateMachine, Sessions, SnapshotFiles,
        SnapshotReader, SnapshotWriter, StateMachine, Status, Storage, Task, TaskResult, Update,
    };
}

mod state_machines {
    use whitewater_machine::{
        BoxError, Entry, Env, Exclusion, Machine, Random, Service, ServiceSpec, Snapshot, assert_machine,
        serve,
    };
}

mod log_stores {
    use whitewater_store::{
        BoxError, Entry, Limits, Loaded, Part, Service, ServiceSpec, Store, assert_store, serve,
    };
}
