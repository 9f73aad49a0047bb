//! Records the clients' operations, and checks the history for linearizability by running
//! `whitewater judge`.

use std::path::Path;
use std::process::{Command, Output};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use serde_json::{Value, json};

use crate::kv::client::Client;
use crate::kv::store::Put;
use crate::kv::wire::Request;

#[derive(Default)]
pub(crate) struct History {
    /// A logical clock that orders all invocations and completions.
    clock: AtomicU64,
    operations: Mutex<Vec<Value>>,
    /// The number of acknowledged writes.
    pub(crate) acknowledged_writes: AtomicU64,
}

impl History {
    /// Sends a put request and records it in the history. Returns true if the write was acknowledged.
    /// An unacknowledged write is recorded with an unknown outcome.
    pub(crate) fn put(&self, client: &mut Client, key: &str, value: &str) -> bool {
        let mut operation =
            json!({"operation": "put", "key": key, "value": value, "invoked_order": self.next_timestamp()});
        let is_acknowledged = client.put(Put { key: key.into(), value: value.into() }).is_ok();
        if is_acknowledged {
            operation["answered_order"] = self.next_timestamp().into();
            self.acknowledged_writes.fetch_add(1, Ordering::SeqCst);
        }
        self.record(operation);
        is_acknowledged
    }

    pub(crate) fn get(&self, client: &mut Client, key: &str) -> Result<Option<String>, String> {
        let invoked_at = self.next_timestamp();
        let result = client.call(&Request::Get(key.into()))?;
        self.record(json!({"operation": "get", "key": key, "result": result, "invoked_order": invoked_at, "answered_order": self.next_timestamp()}));
        Ok(result)
    }

    pub(crate) fn check_linearizability(&self, folder: &Path) -> Output {
        let header = json!({"format": "whitewater/history", "version": 1, "line": "header"});
        let operations = self.operations.lock().expect("no client has panicked");
        let lines: Vec<_> = [&header].into_iter().chain(operations.iter()).map(Value::to_string).collect();
        let file = folder.join("history.ndjson");
        std::fs::write(&file, lines.join("\n")).expect("the folder is writable");
        Command::new(env!("CARGO_BIN_EXE_whitewater"))
            .arg("judge")
            .arg(file)
            .output()
            .expect("the command is built")
    }

    fn next_timestamp(&self) -> u64 {
        self.clock.fetch_add(1, Ordering::SeqCst)
    }

    fn record(&self, mut operation: Value) {
        operation["line"] = "operation".into();
        self.operations.lock().expect("no client has panicked").push(operation);
    }
}
