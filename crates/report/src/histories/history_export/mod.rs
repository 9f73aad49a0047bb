//! Writes the client history of a run as JSON Lines for external checkers: a header that defines the
//! operations, one line per operation, and a short verdict. [`jepsen`] writes the same history in
//! Jepsen's format.

pub mod jepsen;

use crate::encoding::tagged::{TaggedLine, json_line};
use crate::timeline::events::{RunHeader, VerdictJson};
use serde::Serialize;
use std::collections::BTreeMap;
use whitewater_check::history::{History, OperationRecord};
use whitewater_check::operation::{Operation, Value};
use whitewater_sim::verdict::Verdict;

/// The value of the `format` field in the header of an exported history.
pub(crate) const FORMAT_NAME: &str = "whitewater/history";

/// The value of the `version` field in the header of an exported history.
pub(crate) const FORMAT_VERSION: u32 = 1;

/// The semantics of each operation, as pseudocode in which `stored` is the current value of the key.
/// Every key starts at 0, and arithmetic is modulo 2^64.
const OPERATION_SEMANTICS: [(&str, &str); 4] = [
    ("get", "result = stored"),
    ("put", "stored = value, result = 0"),
    ("append", "stored = stored * 11400714819323198485 + value, result = stored"),
    ("compare_and_set", "result = stored, then stored = value if stored == expected"),
];

/// The first line of an exported history, which identifies the run and defines each operation.
#[derive(Debug, Serialize)]
struct HeaderJson<'a> {
    #[serde(flatten)]
    run: RunHeader<'a>,
    operations: BTreeMap<&'static str, &'static str>,
}

/// One client operation, with its invocation and its response, if any.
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

/// Formats the client history of a run as newline-terminated JSON lines: a header, one line per
/// operation, and the verdict.
pub fn lines<'a>(verdict: &'a Verdict, history: &'a History) -> impl Iterator<Item = String> + use<'a> {
    let header_json =
        HeaderJson { run: RunHeader::from_verdict(verdict), operations: BTreeMap::from(OPERATION_SEMANTICS) };
    let header = json_line(&TaggedLine {
        format: FORMAT_NAME,
        version: FORMAT_VERSION,
        line: "header",
        rest: header_json,
    });
    let operation_lines = history.operations().map(|record| json_line(&operation_json(record)));
    std::iter::once(header)
        .chain(operation_lines)
        .chain(std::iter::once_with(|| json_line(&VerdictJson::from_verdict(verdict))))
}

fn operation_json(record: OperationRecord) -> OperationJson {
    let OperationRecord {
        command,
        operation,
        invoked: invoked_at,
        invoked_order,
        effect,
        answer: response,
        ..
    } = record;
    let (name, expected_value, value) = name_and_arguments(operation);
    OperationJson {
        line: "operation",
        client: command.client() + 1,
        serial: command.serial(),
        operation: name,
        key: operation.key(),
        expected: expected_value.map(|value| value.to_string()),
        value: value.map(|value| value.to_string()),
        invoked_ns: invoked_at.time,
        invoked_order,
        answered_ns: response.map(|response| response.at.time),
        answered_order: response.map(|response| response.order),
        result: response.map(|response| response.result.to_string()),
        node: response.map(|response| response.at.node.to_string()),
        index: effect.map(|effect| effect.index),
        read_at: response.and_then(|response| response.read_at),
    }
}

/// Returns the name of an operation, the expected value (compare-and-set only) and the value to
/// write.
fn name_and_arguments(operation: Operation) -> (&'static str, Option<Value>, Option<Value>) {
    match operation {
        Operation::Get { .. } => ("get", None, None),
        Operation::Put { value, .. } => ("put", None, Some(value)),
        Operation::Append { value, .. } => ("append", None, Some(value)),
        Operation::CompareAndSet { expected: expected_value, value, .. } => {
            ("compare_and_set", Some(expected_value), Some(value))
        }
    }
}
