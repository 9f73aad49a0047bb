//! A job queue with planted bugs. The tests start this executable again as its program.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, LazyLock, Mutex};
use std::time::{Duration, SystemTime};
use std::{env, fs, thread};
use whitewater_machine::{BoxError, Entry, Env, Machine, Random, Snapshot, serve};

pub(super) const VARIANTS_ENV_VAR: &str = "QUEUE_VARIANTS";

/// The variants to plant, from an argument such as `variant=merges+disk` or else from the environment.
static VARIANTS: LazyLock<Vec<String>> = LazyLock::new(|| {
    let argument = env::args().find_map(|arg| Some(arg.strip_prefix("variant=")?.to_owned()));
    argument
        .or_else(|| env::var(VARIANTS_ENV_VAR).ok())
        .unwrap_or_default()
        .split('+')
        .map(str::to_owned)
        .collect()
});

/// The time at which every clock starts.
const FIRST_SECOND: u64 = 1_735_689_600;

static GLOBAL_NEXT_ID: AtomicU64 = AtomicU64::new(0);

pub(super) fn is(variant: &str) -> bool {
    VARIANTS.iter().any(|name| name == variant)
}

/// The command that starts the queue with these variants, separated by `+`.
pub(super) fn program(variants: &str) -> String {
    program_of("queue", variants)
}

/// Likewise for the machine in any module that has a test `host`.
pub(super) fn program_of(module: &str, variants: &str) -> String {
    let executable = env::current_exe().unwrap();
    format!(
        "\"{}\" machine::{module}::host --exact --ignored --nocapture variant={variants}",
        executable.display()
    )
}

/// Encodes a state. A build with the variant `format` adds a marker.
fn encode(state: &State, format: &str) -> Vec<u8> {
    [serde_json::to_vec(state).unwrap(), if is(format) { b"\n".to_vec() } else { Vec::new() }].concat()
}

/// Decodes a state. A build with the variant `format` finds no jobs in data without its marker.
fn decode(data: &[u8], format: &str) -> serde_json::Result<State> {
    let mut state: State = serde_json::from_slice(data)?;
    state.jobs.retain(|_, _| !is(format) || data.ends_with(b"\n"));
    Ok(state)
}

#[test]
#[ignore = "the other tests start it as their program"]
fn host() {
    if env::var_os("WHITEWATER_MACHINE").is_some() {
        match (is("disk"), is("no-snapshots")) {
            (true, _) => serve::<Queue<true>>(),
            (false, true) => serve::<Queue<false, false>>(),
            (false, false) => serve::<Queue<false>>(),
        }
    }
}

#[derive(Debug, Serialize, Deserialize)]
struct Command {
    op: String,
    job: String,
    at: u64,
    client: u64,
    serial: u64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Job {
    id: u64,
    owner: u64,
    until: u64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct State {
    jobs: BTreeMap<String, Job>,
    sessions: BTreeMap<u64, u64>,
    next_id: u64,
    applied: u64,
    /// No command changes this.
    locks: Vec<u64>,
}

pub(super) struct Queue<const DURABLE: bool, const SNAPSHOTS: bool = true> {
    state: Arc<Mutex<State>>,
    env: Env,
    /// The applied index as of the start or the last snapshot.
    noted_index: u64,
}

impl<const DURABLE: bool, const SNAPSHOTS: bool> Queue<DURABLE, SNAPSHOTS> {
    fn get(&self) -> State {
        self.state.lock().unwrap().clone()
    }

    fn execute(
        &self,
        state: &mut State,
        entry: &Entry,
        command: &Command,
    ) -> Result<Option<String>, &'static str> {
        let seconds = |time: SystemTime| time.duration_since(SystemTime::UNIX_EPOCH).unwrap().as_secs();
        let now = match () {
            () if is("clock") => seconds(self.env.now()),
            () if is("real-clock") => seconds(SystemTime::now()),
            () if is("omits-late-jobs") => entry.time_ms() / 1_000,
            () => command.at,
        };
        match command.op.as_str() {
            _ if is("rejects") => return Err("forbidden"),
            "add" if !state.jobs.contains_key(&command.job) || is("new-rule") => {
                state.next_id += 1;
                let id = if is("global") {
                    GLOBAL_NEXT_ID.fetch_add(1, Ordering::Relaxed) + 1
                } else {
                    state.next_id
                };
                state.jobs.insert(command.job.clone(), Job { id, ..Job::default() });
            }
            "done" if state.jobs.remove(&command.job).is_some() => self.finish_job(state),
            "take" => {
                let hasher = RandomState::new();
                let free_jobs = state.jobs.iter_mut().filter(|(_, job)| job.until <= now);
                let first =
                    free_jobs.min_by_key(|(name, _)| if is("map-order") { hasher.hash_one(name) } else { 0 });
                let Some((name, job)) = first else { return Err("no free job") };
                (job.owner, job.until) = (
                    if is("node-id") { self.env.node() } else { command.client },
                    now + if is("longer-lease") { 31 } else { 30 },
                );
                return Ok(Some(if is("new-result") { name.to_uppercase() } else { name.clone() }));
            }
            _ => {}
        }
        Ok(None)
    }

    fn finish_job(&self, state: &mut State) {
        assert!(!is("panics"), "job {} is gone", state.next_id);
        if is("reuses-ids") {
            state.next_id -= 1;
        } else if is("hangs") {
            thread::sleep(Duration::from_secs(600));
        } else if is("exits") {
            std::process::exit(9);
        } else if is("huge") {
            state.jobs.insert("x".repeat(5 << 20), Job::default());
        }
    }

    fn save(&self, previous: &State) {
        let write = |state: &State| {
            let (file, temp_file) = (self.env.dir().join("db"), self.env.dir().join("db.new"));
            if is("in-place") {
                fs::write(&file, "").unwrap();
                self.env.crash_point();
            }
            fs::write(&temp_file, encode(state, "new-files")).unwrap();
            self.env.crash_point();
            fs::rename(temp_file, file).unwrap();
        };
        if DURABLE && !is("no-files") {
            let state = self.get();
            if is("index-first") {
                write(&State { applied: state.applied, ..previous.clone() });
            } else if is("index-last") {
                write(&State { applied: previous.applied, ..state.clone() });
            }
            if is("saves-at-close") {
                write(&State { applied: state.applied, ..State::default() });
            } else {
                write(&state);
            }
        }
    }
}

impl<const DURABLE: bool, const SNAPSHOTS: bool> Drop for Queue<DURABLE, SNAPSHOTS> {
    fn drop(&mut self) {
        if is("saves-at-close") {
            fs::write(self.env.dir().join("db"), encode(&self.get(), "new-files")).unwrap();
        }
    }
}

impl<const DURABLE: bool, const SNAPSHOTS: bool> Machine for Queue<DURABLE, SNAPSHOTS> {
    const SNAPSHOTS: bool = SNAPSHOTS;
    const DURABLE: bool = DURABLE;
    const DEDUPLICATES: bool = !DURABLE;

    fn name() -> String {
        "queue".to_owned()
    }

    fn start(env: &Env) -> Self {
        let stored = (DURABLE && !is("ignores-files")).then(|| fs::read(env.dir().join("db")).ok()).flatten();
        let mut state: State = stored.map(|data| decode(&data, "new-files").unwrap()).unwrap_or_default();
        if is("forgets-jobs") {
            state.jobs.clear();
        }
        Self { noted_index: state.applied, state: Arc::new(Mutex::new(state)), env: env.clone() }
    }

    fn command(&self, random: &mut Random) -> Vec<u8> {
        let (op, job) = (
            random.pick(&["add", "add", "take", "done"]).to_owned(),
            random.pick(&["a", "b", "c"]).to_owned(),
        );
        self.state.lock().unwrap().next_id += u64::from(is("generator-writes"));
        let (client, serial) = (random.client(), random.serial());
        serde_json::to_vec(&Command { op, job, at: random.now_ms() / 1_000, client, serial }).unwrap()
    }

    #[expect(clippy::print_stdout, reason = "a program may print between its responses")]
    fn apply(&mut self, entry: &Entry) -> impl Debug {
        let (previous, command): (_, Command) =
            (self.get(), serde_json::from_slice(entry.command()).unwrap());
        let (mut state, mut result) = (previous.clone(), Ok(None));
        if entry.index() <= state.applied && !is("no-index") {
            return result;
        }
        if is("chatty") {
            print!("applying {}\n{{\"level\":1}}\nno line break", command.op);
        }
        let is_new = state.sessions.get(&command.client).is_none_or(|serial| *serial < command.serial);
        if (is_new || DURABLE || is("no-sessions")) && !is("idle") {
            state.sessions.extend((!DURABLE).then_some((command.client, command.serial)));
            result = self.execute(&mut state, entry, &command);
        }
        *self.state.lock().unwrap() = State { applied: entry.index(), ..state };
        self.save(&previous);
        result
    }

    fn apply_batch(&mut self, entries: &[Entry]) -> Vec<String> {
        let mut results: Vec<String> =
            entries.iter().map(|entry| format!("{:?}", self.apply(entry))).collect();
        if is("batch-order") {
            results.reverse();
        }
        results
    }

    fn snapshot(&mut self) -> Snapshot {
        if is("declines") || (is("declines-often") && self.get().next_id > 1) {
            return Snapshot::declined("not implemented");
        }
        if !is("index-of-start") {
            self.noted_index = self.get().applied;
        }
        let (live_state, mut state) = (Arc::clone(&self.state), self.get());
        Snapshot::later(move || {
            if is("shallow-copy") {
                state.jobs = live_state.lock().unwrap().jobs.clone();
            } else if is("runs-ahead") {
                state = live_state.lock().unwrap().clone();
            }
            state.next_id = if is("omits-field") { 0 } else { state.next_id };
            state.sessions.retain(|_, _| !is("omits-sessions"));
            state.jobs.retain(|_, job| !is("omits-late-jobs") || job.until < FIRST_SECOND + 60);
            encode(&state, "new-format")
        })
    }

    fn restore(&mut self, data: &[u8]) -> Result<(), BoxError> {
        let (previous, mut state): (_, State) = (self.get(), decode(data, "new-format")?);
        if is("merges") {
            state.jobs = previous.jobs.clone().into_iter().chain(state.jobs).collect();
        }
        if is("updates-index") {
            self.noted_index = state.applied;
        }
        *self.state.lock().unwrap() = state;
        if !is("restores-in-memory") {
            self.save(&previous);
        }
        Ok(())
    }

    fn state(&self) -> impl Debug {
        // The two builds of an upgrade may show their state in different forms.
        (
            self.get(),
            BTreeMap::from_iter(is("new-field").then_some(("added", 1))),
            is("shows-node").then(|| self.env.node()),
        )
    }

    fn invariant(&self) -> Result<(), String> {
        let state = self.get();
        let job = state.jobs.values().find(|job| job.id > state.next_id && is("reuses-ids"));
        job.map_or(Ok(()), |job| Err(format!("ID {} will be given out again", job.id)))
    }

    fn applied(&self) -> Option<u64> {
        if is("notes-index") {
            return Some(self.noted_index);
        }
        is("reports-index")
            .then(|| self.get().applied + u64::from(is("off-by-one") && self.get().applied > 0))
    }
}
