//! Tests the state machine of the `raft` crate's key-value example, with its sessions.

#[path = "../../../../raft/examples/kv/store.rs"]
pub(crate) mod store;

use std::fmt::Debug;
use store::{Command, Put, Store};
use whitewater_machine::{BoxError, Env, Random, Service, ServiceSpec};
use whitewater_raft::service::{Session, Sessions};

struct KvExample;

impl ServiceSpec for KvExample {
    type StateMachine = Sessions<Store>;

    const DEDUPLICATES: bool = true;

    fn start(_: &Env) -> Sessions<Store> {
        Sessions::new(Store::default())
    }

    fn command(_: &Sessions<Store>, random: &mut Random) -> Command {
        let (key, value) = (random.text(), random.text());
        let session = Session::from_words([random.client(), 0, random.serial()]);
        Command::new(Some(session), Put { key: key.into(), value: value.into() })
    }

    fn state(sessions: &Sessions<Store>) -> impl Debug {
        &sessions.inner().0
    }

    fn encode(command: &Command) -> Result<Vec<u8>, BoxError> {
        Ok(postcard::to_vec(command)?)
    }

    fn decode(bytes: &[u8]) -> Result<Command, BoxError> {
        Ok(postcard::from_bytes(bytes)?)
    }
}

#[test]
fn kv_example_passes() {
    let report_dir = concat!(env!("CARGO_TARGET_TMPDIR"), "/machine-kv");
    whitewater_cli::assert_machine::<Service<KvExample>>(&["--report-dir", report_dir]);
}
