//! The components' results in a campaign's JSON document. Each is a top-level field, named by its kind's key.

use serde::Serializer;
use serde_json::Value;
use whitewater_components::{ComponentKind, ComponentResults, kinds};

pub(crate) fn serialize<S: Serializer>(
    components: &[ComponentResults],
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let in_table_order = kinds().filter_map(|kind| components.iter().find(|results| results.kind() == kind));
    serializer.collect_map(in_table_order.map(|results| (results.kind().key, results)))
}

pub(crate) fn read_components(document: &Value) -> Result<Vec<ComponentResults>, String> {
    let read = |kind: ComponentKind| match serde_path_to_error::deserialize::<_, ComponentResults>(
        &document[kind.key],
    ) {
        Ok(results) if results.kind() == kind => Ok(results),
        Ok(_) => Err(format!("invalid report: {}: not the results of a {}", kind.key, kind.noun)),
        Err(error) => Err(format!("invalid report: {}: {error}", kind.key)),
    };
    kinds().filter(|kind| !document[kind.key].is_null()).map(read).collect()
}
