//! Speaks the state machine protocol on the standard streams.
//!
//! A Rust program contains the engine, so it also answers the request `run`: it runs a whole seed
//! without a round trip for each call. Whitewater uses that only if both have the same engine.

use crate::client::cargo_test::CargoTest;
use crate::client::local_host::LocalHost;
use crate::client::machine::Machine;
use crate::client::saved_calls::repeat_saved_calls;
use crate::declarations::Declarations;
use crate::engine::generate::{ScriptKind, engine_fingerprint};
use crate::engine::host::{Host, Hosts, NoSandbox};
use crate::engine::run_seed;
use crate::protocol::{CALLS_ENV_VAR, PROGRAM_ENV_VAR, Request, Response};
use serde::{Deserialize, Serialize};
use std::io::{self, Write};

/// The fields that decide how a request is handled.
#[derive(Deserialize)]
struct RequestHeader<'a> {
    call: &'a str,
    #[serde(default)]
    seed: u64,
    kind: Option<ScriptKind>,
}

#[derive(Serialize)]
struct Reply<T> {
    reply: &'static str,
    #[serde(flatten)]
    content: T,
}

/// Tests the machine with the installed command `whitewater`. `args` are further arguments for `whitewater test`, such
/// as `["--profile", "ci"]`. Call it once, from a `#[test]` function: child processes repeat that function up to here.
///
/// # Panics
///
/// If the command is missing, or the machine does not pass. The message contains the report.
#[track_caller]
pub fn assert_machine<M: Machine>(args: &[&str]) {
    match std::env::var_os(PROGRAM_ENV_VAR) {
        Some(_) => serve::<M>(),
        None => CargoTest::current("machine", args).assert_passes(),
    }
}

/// Lets `whitewater test` drive the machine, and returns when it has finished. Call it from `main` or from
/// a test, and put the command that starts it in `whitewater.toml`, as `machine = "..."`.
///
/// If Whitewater did not start the process, this prints a hint and exits with 2.
#[expect(clippy::print_stderr, reason = "this is the main function of the user's program")]
pub fn serve<M: Machine>() {
    if let Some(file) = std::env::var_os(CALLS_ENV_VAR) {
        return repeat_saved_calls::<M>(file.as_ref()).unwrap_or_else(|error| {
            eprintln!("error: {}: {error}; run `whitewater replay --debugger` again", file.display());
            std::process::exit(2);
        });
    }
    if std::env::var_os(PROGRAM_ENV_VAR).is_none() {
        _ = writeln!(
            io::stderr(),
            "error: name this program as `machine` in whitewater.toml, and run `whitewater test`"
        );
        std::process::exit(2);
    }
    let mut host = LocalHost::<M>::default();
    let respond = |line: io::Result<String>| {
        let mut response = respond(&mut host, &line?)?;
        response.push(b'\n');
        // The test harness captures `println!`, but not this.
        let mut stdout = io::stdout().lock();
        stdout.write_all(&response).and_then(|()| stdout.flush())
    };
    if let Err(error) = io::stdin().lines().try_for_each(respond) {
        eprintln!("error: cannot answer Whitewater: {error}; use the same version of whitewater-machine");
        std::process::exit(2);
    }
}

fn respond<M: Machine>(host: &mut LocalHost<M>, line: &str) -> serde_json::Result<Vec<u8>> {
    let header: RequestHeader<'_> = serde_json::from_str(line)?;
    match header.call {
        "hello" => {
            let content = Declarations { engine: Some(engine_fingerprint()), ..host.declarations().clone() };
            serde_json::to_vec(&Reply { reply: "hello", content })
        }
        "run" => {
            let mut hosts = Hosts { new: host, old: None, sandbox: &mut NoSandbox };
            let content = run_seed(&mut hosts, header.kind.unwrap_or(ScriptKind::Replicas), header.seed);
            serde_json::to_vec(&Reply { reply: "run", content })
        }
        _ => {
            let request: Request<'_> = serde_json::from_str(line)?;
            serde_json::to_vec(&Response { is_debug_text: true, ..host.respond(&request) })
        }
    }
}
