//! A replicated ticket queue and its test. Replace `Tickets` with your own state machine, and run
//! `whitewater test`.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt::Debug;
use whitewater_machine::{BoxError, Entry, Env, Machine, Random, Snapshot};

#[derive(Serialize, Deserialize)]
enum Command {
    Open(String),
    Close(u64),
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Tickets {
    open: BTreeMap<u64, String>,
    // To see a failure, put `#[serde(skip)]` on this field.
    last_id: u64,
}

impl Machine for Tickets {
    fn start(_: &Env) -> Self {
        Self::default()
    }

    /// `text` draws awkward strings: a few in each run, so that commands interact.
    fn command(&self, random: &mut Random) -> Vec<u8> {
        let command = match random.pick(&["open", "close"]) {
            "open" => Command::Open(random.text()),
            _ => Command::Close(random.below(self.last_id + 1)),
        };
        serde_json::to_vec(&command).expect("a command is JSON")
    }

    fn apply(&mut self, entry: &Entry) -> impl Debug {
        match serde_json::from_slice(entry.command()).map_err(|_| "unknown command")? {
            Command::Open(title) => {
                self.last_id += 1;
                self.open.insert(self.last_id, title);
                Ok(self.last_id)
            }
            Command::Close(id) => self.open.remove(&id).map(|_| id).ok_or("no such ticket"),
        }
    }

    fn snapshot(&mut self) -> Snapshot {
        serde_json::to_vec(self).expect("the state is JSON").into()
    }

    fn restore(&mut self, data: &[u8]) -> Result<(), BoxError> {
        *self = serde_json::from_slice(data)?;
        Ok(())
    }

    fn state(&self) -> impl Debug {
        self
    }
}

fn main() {
    whitewater_machine::serve::<Tickets>();
}
