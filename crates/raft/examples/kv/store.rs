//! The replicated state: a map of strings.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use whitewater_raft::service::{BoxError, Index, StateMachine};

#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct Put {
    pub(crate) key: String,
    pub(crate) value: String,
}

#[derive(Default)]
pub(crate) struct Store(pub(crate) BTreeMap<String, String>);

impl StateMachine for Store {
    type Command = Put;
    type Output = ();

    fn apply(&mut self, _: Index, Put { key, value }: &Put) {
        self.0.insert(key.clone(), value.clone());
    }

    fn snapshot(&self) -> Vec<u8> {
        postcard::to_stdvec(&self.0).expect("a map of strings can always be encoded")
    }

    fn restore(&mut self, data: &[u8]) -> Result<(), BoxError> {
        self.0 = postcard::from_bytes(data)?;
        Ok(())
    }
}
