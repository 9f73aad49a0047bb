//! Recognizes pasted JSON: responses of Prometheus's HTTP API, and fio's reports.

use super::choice::Wanted;
use super::prometheus::{self, SUMMARY_REMEDY};
use super::{Buckets, fio};
use crate::syntax::patch::PatchedText;
use crate::syntax::spans::{JsonContents, JsonNode};
use serde_json::{Deserializer, Value};
use std::ops::Range;

/// Turns JSON that was pasted without backticks into text, so that the rules for a scenario's objects do not apply to it.
pub(crate) fn quote_objects(text: &mut PatchedText) {
    // Most files have no histogram, and need not be parsed once more.
    if !text.text().contains("histogram") {
        return;
    }
    // Excessive nesting is reported later, when the file is deserialized.
    let Ok(file) = JsonNode::parse(text.text()) else { return };
    let quote = |range: Range<usize>| (range.clone(), Value::from(&text.text()[range]).to_string());
    let edits = Vec::from_iter(pasted_objects(&file).into_iter().map(quote));
    text.substitute(edits);
}

fn pasted_objects(node: &JsonNode) -> Vec<Range<usize>> {
    if let JsonContents::List(elements) = &node.contents {
        return elements.iter().flat_map(pasted_objects).collect();
    }
    let mut ranges = Vec::new();
    for field in node.object_fields() {
        let has = |name| field.value.field(name).is_some();
        let is_output =
            || has("fio version") || has("Gauges") || has("status") && (has("data") || has("error"));
        if ["histogram", "buckets"].contains(&field.name.as_str()) && is_output() {
            ranges.push(field.value.range.clone());
        } else {
            ranges.extend(pasted_objects(&field.value));
        }
    }
    ranges
}

/// The objects that start a line or follow one another. Commands and fio's notes may surround them.
pub(super) fn documents(mut text: &str) -> Result<Vec<Value>, String> {
    let mut documents = Vec::new();
    while !text.is_empty() {
        text = text.trim_start();
        let first_key =
            text.strip_prefix('{').and_then(|rest| rest.trim_start().strip_prefix('"')?.split_once('"'));
        if first_key.is_some_and(|(_, after)| after.trim_start().starts_with(':')) {
            let mut stream = Deserializer::from_str(text).into_iter::<Value>();
            documents.extend(
                stream
                    .next()
                    .transpose()
                    .map_err(|error| format!("the pasted JSON is malformed: {error}"))?,
            );
            text = &text[stream.byte_offset()..];
        } else {
            text = text.split_once('\n').map_or("", |(_, rest)| rest);
        }
    }
    Ok(documents)
}

pub(super) fn parse(documents: &[Value], wanted: Wanted<'_>) -> Result<Buckets, String> {
    if documents.iter().all(|document| document.get("fio version").is_some()) {
        return fio::select(&fio::json_tables(documents)?, wanted);
    }
    let lines: Result<String, String> = documents.iter().map(response_to_lines).collect();
    prometheus::parse(&lines?, "result", wanted)
}

/// Writes each result of a query as one line of the text format.
fn response_to_lines(response: &Value) -> Result<String, String> {
    if let Some(error) = response["error"].as_str() {
        return Err(format!("the pasted query failed: {error}"));
    }
    if response.get("Gauges").is_some() {
        return Err(format!("these metrics have means and extremes, but no buckets; {SUMMARY_REMEDY}"));
    }
    let Some(results) = response["data"]["result"].as_array() else {
        return Err(
            "expected a whole response of Prometheus's `/api/v1/query`, or a whole report of fio".to_owned()
        );
    };
    // The values of a range may be counters or rates, which would have to be combined in different ways.
    if response["data"]["resultType"] != "vector" {
        return Err("expected one count for each bucket; paste an instant query, such as `sum by (le) (increase(NAME_bucket[1d]))`".to_owned());
    }
    let mut lines = String::new();
    for result in results {
        let count = result["value"][1]
            .as_str()
            .ok_or("a result has no `value`; query `_bucket` series, not a native histogram")?;
        let labels = result["metric"].as_object().into_iter().flatten().map(|(label, value)| {
            if label == "__name__" { format!("{value},") } else { format!("{label:?}={value},") }
        });
        lines += &format!("{{{}}} {count}\n", String::from_iter(labels));
    }
    Ok(lines)
}
