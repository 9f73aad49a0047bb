//! Writes the client history of a run as JSON Lines for external checkers: a header that defines the
//! operations, one line per operation, and a short verdict. [`jepsen`] writes the same history in
//! Jepsen's format.

pub mod jepsen;

use crate::encoding::tagged::{TaggedLine, json_line};
use crate::timeline::events::{Header, VerdictJson};
use serde::Serialize;
use std::collections::BTreeMap;
use whitewater_check::history::{History, OperationRecord};
use whitewater_check::operation::{Operation, Value};
use whitewater_sim::verdict::Verdict;

/// The value of `format` in this JSON.
pub(crate) const FORMAT: &str = "whitewater/history";

/// The version of this format.
pub(crate) const VERSION: u32 = 1;

/// The effect of each operation on the value `stored` under its key. The value is 0 at first, and arithmetic is modulo
/// 2^64.
const OPERATIONS: [(&str, &str); 4] = [
    ("get", "result = stored"),
    ("put", "stored = value, result = 0"),
    ("append", "stored = stored * 11400714819323198485 + value, result = stored"),
    ("compare_and_set", "result = stored, then stored = value if stored == expected"),
];

/// The fields that identify the run, and the definitions of the operations.
#[derive(Debug, Serialize)]
struct HeaderJson<'a> {
    #[serde(flatten)]
    run: Header<'a>,
    operations: BTreeMap<&'static str, &'static str>,
}

/// One client operation with its invocation and, if it was answered, its response.
#[derive(Debug, Serialize)]
struct OperationJson {
    line: &'static str,
    client: u32,
    serial: u64,
    operation: &'static str,
    key: u32,
    expected: Option<String>,
    value: Option<String>,
    invoked_ns: u64,
    invoked_order: u64,
    answered_ns: Option<u64>,
    answered_order: Option<u64>,
    result: Option<String>,
    node: Option<String>,
    index: Option<u64>,
    read_at: Option<u64>,
}

/// The lines of a run and its history, each with its newline.
pub fn lines<'a>(verdict: &'a Verdict, history: &'a History) -> impl Iterator<Item = String> + use<'a> {
    let rest = HeaderJson { run: Header::from_verdict(verdict), operations: BTreeMap::from(OPERATIONS) };
    let header = json_line(&TaggedLine { format: FORMAT, version: VERSION, line: "header", rest });
    let operations = history.operations().map(|recorded| json_line(&operation_json(recorded)));
    std::iter::once(header)
        .chain(operations)
        .chain(std::iter::once_with(|| json_line(&VerdictJson::from_verdict(verdict))))
}

fn operation_json(recorded: OperationRecord) -> OperationJson {
    let OperationRecord { command, operation, invoked, invoked_order, effect, answer, .. } = recorded;
    let (name, expected, value) = name_and_arguments(operation);
    OperationJson {
        line: "operation",
        client: command.client() + 1,
        serial: command.serial(),
        operation: name,
        key: operation.key(),
        expected: expected.map(|value| value.to_string()),
        value: value.map(|value| value.to_string()),
        invoked_ns: invoked.time,
        invoked_order,
        answered_ns: answer.map(|answer| answer.at.time),
        answered_order: answer.map(|answer| answer.order),
        result: answer.map(|answer| answer.result.to_string()),
        node: answer.map(|answer| answer.at.node.to_string()),
        index: effect.map(|effect| effect.index),
        read_at: answer.and_then(|answer| answer.read_at),
    }
}

/// The name of an operation, the value that it expects, and the value that it writes.
fn name_and_arguments(operation: Operation) -> (&'static str, Option<Value>, Option<Value>) {
    match operation {
        Operation::Get { .. } => ("get", None, None),
        Operation::Put { value, .. } => ("put", None, Some(value)),
        Operation::Append { value, .. } => ("append", None, Some(value)),
        Operation::CompareAndSet { expected, value, .. } => ("compare_and_set", Some(expected), Some(value)),
    }
}
