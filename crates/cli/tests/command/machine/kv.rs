//! Tests the state machine of the `raft` crate's key-value example.

#[path = "../../../../raft/examples/kv/store.rs"]
pub(crate) mod store;

use std::fmt::Debug;
use store::{Put, Store};
use whitewater_machine::{BoxError, Env, Random, Service, ServiceSpec};

struct KvExample;

impl ServiceSpec for KvExample {
    type StateMachine = Store;

    fn start(_: &Env) -> Store {
        Store::default()
    }

    fn command(_: &Store, random: &mut Random) -> Put {
        let (key, value) = (random.pick(&["", "a", "b", "ключ"]), random.pick(&["", "x", "y\0\n"]));
        Put { key: key.to_owned(), value: value.to_owned() }
    }

    fn state(store: &Store) -> impl Debug {
        &store.0
    }

    fn encode(put: &Put) -> Result<Vec<u8>, BoxError> {
        Ok(postcard::to_stdvec(put)?)
    }

    fn decode(bytes: &[u8]) -> Result<Put, BoxError> {
        Ok(postcard::from_bytes(bytes)?)
    }
}

#[test]
fn kv_example_passes() {
    let report_dir = concat!(env!("CARGO_TARGET_TMPDIR"), "/machine-kv");
    whitewater_cli::assert_machine::<Service<KvExample>>(&["--report-dir", report_dir]);
}
