//! A key-value registry with planted bugs that only production's sizes and events expose.

use super::queue::is;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::fs::{self, File};
use std::io::{self, Write};
use std::sync::Arc;
use std::time::SystemTime;
use whitewater_machine::{BoxError, Entry, Env, Exclusion, Machine, Random, Snapshot, serve};

const PLAIN: u8 = 0;
const DURABLE: u8 = 1;
const NO_RESTORE: u8 = 2;
const GATED: u8 = 3;
const SHELTERED: u8 = 4;

#[test]
#[ignore = "the other tests start it as their program"]
fn host() {
    match () {
        () if std::env::var_os("WHITEWATER_MACHINE").is_none() => {}
        () if is("no-restore") => serve::<Registry<NO_RESTORE>>(),
        () if is("disk") => serve::<Registry<DURABLE>>(),
        () if is("gated") => serve::<Registry<GATED>>(),
        () if is("sheltered") => serve::<Registry<SHELTERED>>(),
        () => serve::<Registry<PLAIN>>(),
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct State {
    values: BTreeMap<String, (String, u64)>,
    count: u64,
    applied: u64,
}

struct Registry<const KIND: u8> {
    state: State,
    env: Env,
    /// A pending snapshot holds a clone.
    snapshot_guard: Arc<()>,
    restore_count: u32,
    last_use: SystemTime,
}

impl<const KIND: u8> Registry<KIND> {
    fn save(&self, state: &State) -> io::Result<()> {
        if Self::DURABLE {
            let dir = self.env.dir();
            let mut file = File::create(dir.join("new"))?;
            file.write_all(&serde_json::to_vec(state)?)?;
            if !is("no-fsync") {
                file.sync_all()?;
            }
            self.env.crash_point();
            fs::rename(dir.join("new"), dir.join("db"))?;
            if !is("no-folder-fsync") {
                File::open(dir)?.sync_all()?;
            }
        }
        Ok(())
    }

    fn execute(&self, state: &mut State, entry: &Entry) -> Result<(), &'static str> {
        let (op, key, mut value): (String, String, String) = serde_json::from_slice(entry.command()).unwrap();
        state.count += 1;
        if is("zone") {
            value = std::env::var("TZ").unwrap_or_default();
        } else if is("salt") {
            value = std::process::id().to_string();
        } else if is("expires-in-a-year") {
            let idle = self.env.now().duration_since(self.last_use).unwrap_or_default();
            state.values.retain(|_, _| idle.as_secs() < 365 * 86_400);
        } else if is("clock") {
            value = format!("{:?}", self.env.now().duration_since(SystemTime::UNIX_EPOCH));
        }
        match op.as_str() {
            "set" => _ = state.values.insert(key, (value, entry.index())),
            "clear" if is("clears") => state.values.clear(),
            "delete" if is("refuses") && state.values.len() > 1 => return Err("in use"),
            "delete" => {
                _ = state.values.remove(&key).ok_or(if is("reworded") { "no such key" } else { "missing" })?
            }
            _ => panic!("unknown command"),
        }
        Ok(())
    }
}

impl<const KIND: u8> Machine for Registry<KIND> {
    const DURABLE: bool = KIND == DURABLE || KIND == NO_RESTORE;
    const LEADERSHIP: bool = true;
    const INTERRUPTIBLE: bool = true;
    const ROLLBACKS: bool = KIND == GATED;
    const EXCLUDES: &'static [Exclusion] = match KIND {
        NO_RESTORE => &[Exclusion::RestoreAtStart],
        SHELTERED => &[Exclusion::RestoreDuringSnapshot, Exclusion::ClockSkew, Exclusion::TimeZones],
        _ => &[],
    };

    fn start(env: &Env) -> Self {
        let mut registry = Self {
            state: State::default(),
            env: env.clone(),
            snapshot_guard: Arc::default(),
            restore_count: 0,
            last_use: env.now(),
        };
        if Self::DURABLE {
            let marker = env.dir().join(if is("marks-first") { "ready" } else { "db" });
            if !marker.exists() {
                fs::write(env.dir().join("ready"), "").and_then(|()| registry.save(&registry.state)).unwrap();
            }
            registry.state = serde_json::from_slice(&fs::read(env.dir().join("db")).unwrap()).unwrap();
        }
        registry
    }

    fn command(&self, random: &mut Random) -> Vec<u8> {
        let may_clear = is("clears") && (is("ignores-gate") || !random.is_upgrading());
        let op = random.pick(&["set", "set", if may_clear { "clear" } else { "delete" }]);
        let key = if is("any-key") { random.text() } else { random.pick(&["a", "b", "c"]).to_owned() };
        serde_json::to_vec(&(op, key, random.text())).unwrap()
    }

    fn apply(&mut self, entry: &Entry) -> impl Debug {
        let mut state = State { applied: entry.index(), ..self.state.clone() };
        let is_cancelled = is("skips-at-shutdown") && self.env.is_stopping();
        let result = if is_cancelled { Err("cancelled") } else { self.execute(&mut state, entry) };
        if let Err(error) = self.save(&state) {
            assert!(is("returns-io-error"), "{error}");
            return Err("cannot write");
        }
        (self.state, self.last_use) = (state, self.env.now());
        result
    }

    fn snapshot(&mut self) -> Snapshot {
        if is("outgrows-snapshots") && self.state.count > 50 {
            return Snapshot::declined("too large");
        } else if is("rewrites") {
            fs::write(self.env.dir().join("db"), "").and_then(|()| self.save(&self.state)).unwrap();
        }
        let (mut state, guard) = (self.state.clone(), Arc::clone(&self.snapshot_guard));
        state.count %= if is("10-bit-count") { 1 << 10 } else { u64::MAX };
        while is("one-page") && state.values.len() > 1_024 {
            state.values.pop_last();
        }
        for (value, index) in state.values.values_mut() {
            *index %= if is("16-bit-index") { 1 << 16 } else { u64::MAX };
            value.truncate(if is("16-bit-length") { value.len() % (1 << 16) } else { value.len() });
            value.retain(|letter| letter.is_ascii() || !is("ascii"));
        }
        Snapshot::later(move || {
            drop(guard);
            [if is("new-format") { &b"2"[..] } else { b"" }, &serde_json::to_vec(&state).unwrap()].concat()
        })
    }

    fn restore(&mut self, data: &[u8]) -> Result<(), BoxError> {
        assert!(!is("exclusive") || Arc::strong_count(&self.snapshot_guard) == 1, "a snapshot is open");
        self.restore_count += 1;
        assert!(!is("leaks-in-restore") || self.restore_count <= 16, "too many open files");
        self.state =
            serde_json::from_slice(data.strip_prefix(b"2").filter(|_| is("new-format")).unwrap_or(data))?;
        while is("migrates-one-page") && !data.starts_with(b"2") && self.state.values.len() > 100 {
            self.state.values.pop_last();
        }
        Ok(self.save(&self.state)?)
    }

    fn lead(&mut self, is_leader: bool) {
        self.state.values.retain(|_, _| is_leader || !is("clears-on-step-down"));
    }

    fn state(&self) -> impl Debug {
        &self.state
    }

    fn applied(&self) -> Option<u64> {
        Self::DURABLE.then_some(self.state.applied)
    }
}
