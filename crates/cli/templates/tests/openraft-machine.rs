//! Checks that replicas of the state machine stay equal through batches, snapshots and restarts.
//! See `whitewater manual openraft`.

use std::fmt::Debug;
use whitewater_machine::openraft_0_10::{Openraft, OpenraftCommand, OpenraftSpec};
use whitewater_machine::{Env, Random};

struct Spec;

impl OpenraftSpec for Spec {
    type Config = CONFIG;
    type StateMachine = TYPE;

    // If the machine keeps files, set this, and open it in `_env.dir()`.
    const DURABLE: bool = false;

    async fn start(_env: &Env) -> (Self, Self::StateMachine) {
        (Self, todo!("create the machine, as you do for `Raft::new`"))
    }

    async fn command(&self, _machine: &Self::StateMachine, random: &mut Random) -> OpenraftCommand<Self> {
        todo!("draw any of your commands with `random.below(n)` and `random.text()`")
    }

    async fn state(&self, machine: &Self::StateMachine) -> impl Debug {
        todo!("copy the replicated data from `machine`, without log ID and membership")
    }
}

#[test]
fn state_machine() {
    whitewater_machine::assert_machine::<Openraft<Spec>>(&[]);
}
