//! Speaks the log store protocol on the standard streams.

use crate::client::store::{BoxError, Store};
use crate::client::wrong_read::DelayedError;
use crate::protocol::{Declarations, Loaded, PROGRAM_ENV_VAR, REVISION, Request, Response};
use std::io::{self, Write};
use whitewater_machine::internal::{CargoTest, catch_panic};

/// Tests the store with the installed command `whitewater`, on Linux. `args` are further arguments for `whitewater test`.
/// Call it once, from a `#[test]` function: child processes repeat that function up to here.
///
/// # Panics
///
/// If the command is missing, or the store does not pass. The message contains the report.
#[track_caller]
pub fn assert_store<S: Store>(args: &[&str]) {
    match std::env::var_os(PROGRAM_ENV_VAR) {
        Some(_) => serve::<S>(),
        None => CargoTest::current("store", args).assert_passes(),
    }
}

/// Lets `whitewater test` drive the store, and returns when it has finished. Call it from `main` or from a
/// test, and put the command that starts it in `whitewater.toml`, as `store = "..."`.
///
/// If Whitewater did not start the process, this prints a hint and exits with 2.
#[expect(clippy::print_stderr, reason = "this is the main function of the user's program")]
pub fn serve<S: Store>() {
    if std::env::var_os(PROGRAM_ENV_VAR).is_none() {
        eprintln!("error: name this program as `store` in whitewater.toml, and run `whitewater test`");
        std::process::exit(2);
    }
    let (mut store, mut delayed) = (None::<S>, DelayedError::default());
    let respond = |line: io::Result<String>| {
        let mut response = respond(&mut store, &mut delayed, serde_json::from_str(&line?)?)?;
        response.push(b'\n');
        // The test harness captures `println!`, but not this.
        let mut stdout = io::stdout().lock();
        stdout.write_all(&response).and_then(|()| stdout.flush())
    };
    if let Err(error) = io::stdin().lines().try_for_each(respond) {
        eprintln!("error: cannot answer Whitewater: {error}; use the same version of whitewater-store");
        std::process::exit(2);
    }
}

fn respond<S: Store>(
    store: &mut Option<S>,
    delayed: &mut DelayedError,
    request: Request,
) -> serde_json::Result<Vec<u8>> {
    if let Request::Hello { .. } = request {
        let fields = serde_json::to_string(&Declarations {
            name: S::name(),
            parts: S::PARTS.into(),
            atomic: S::ATOMIC,
            detects_corruption: S::DETECTS_CORRUPTION,
            retries: S::RETRIES,
            revision: REVISION,
            reads: S::READS,
            discards_conflicts: S::DISCARDS_CONFLICTS,
            compacts_after_open: S::COMPACTS_AFTER_OPEN,
            late_compactions: S::LATE_COMPACTIONS,
            // A store that does not call `Entry::bytes` would get only valid UTF-8, so probing would prove nothing.
            limits: S::LIMITS.binary(S::LIMITS.binary == Some(true)),
            ..Declarations::default()
        })?;
        // Whitewater finds a response behind a test harness's output by its first field.
        return Ok(format!("{{\"reply\":\"hello\",{}", &fields[1..]).into_bytes());
    }
    let result = catch_panic(|| {
        delayed.filter(&request, execute(store, &request)).map_err(|error| describe(error.as_ref()))
    });
    // An empty message would count as no error.
    let result = result
        .and_then(|result| result)
        .map_err(|text| if text.is_empty() { "no message".to_owned() } else { text });
    serde_json::to_vec(&Response::new(request.name(), result))
}

fn execute<S: Store>(slot: &mut Option<S>, request: &Request) -> Result<Option<Loaded>, BoxError> {
    let result = match (request, slot.as_mut()) {
        (Request::Open { dir }, _) => {
            // The old store may hold a lock that the new one needs.
            *slot = None;
            let (store, loaded) = S::open(dir.as_ref())?;
            *slot = Some(store);
            return Ok(Some(loaded));
        }
        (Request::Close, _) => slot.take().map_or(Ok(()), S::close),
        (Request::Hello { .. }, _) | (_, None) => Err("the store is not open".into()),
        (Request::Vote { term, vote }, Some(store)) => store.vote(*term, *vote),
        (Request::Append { entries }, Some(store)) => store.append(entries),
        (Request::Truncate { index }, Some(store)) => store.truncate(*index),
        (Request::Snapshot { snapshot }, Some(store)) => store.snapshot(snapshot),
        (Request::Compact { index, term }, Some(store)) => store.compact(*index, *term),
        (Request::Read { first, last, .. }, Some(store)) => {
            return Ok(Some(Loaded { log: store.read_back(*first, *last)?, ..Loaded::default() }));
        }
        (Request::Sync, Some(store)) => store.sync(),
    };
    result.map(|()| None)
}

/// The message of an error, followed by those of its sources that it does not already contain.
fn describe(error: &(dyn std::error::Error + 'static)) -> String {
    let sources = std::iter::successors(error.source(), |error| error.source()).map(ToString::to_string);
    sources.fold(error.to_string(), |text, source| match text.contains(&source) {
        true => text,
        false => format!("{text}: {source}"),
    })
}
