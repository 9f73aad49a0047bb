//! The file of a log store's failing run.

use crate::kind::capsule::{ComponentCapsule, capsule_text, to_json};
use crate::store::STORE;
use whitewater_store::internal::StoreCapsule;

pub(super) fn parse(text: &str) -> Result<ComponentCapsule, String> {
    let capsule: StoreCapsule = serde_json::from_str(text).map_err(|error| error.to_string())?;
    capsule.validate()?;
    Ok(to_capsule(&capsule))
}

pub(super) fn to_capsule(StoreCapsule { found, script, crashed }: &StoreCapsule) -> ComponentCapsule {
    let mut fields = vec![("found", to_json(found)), ("script", script.to_json())];
    // The folder may contain the time, and would then give each run of the same test a new file.
    let stable_text = capsule_text(&STORE, &fields);
    fields.extend(crashed.iter().map(|crashed| ("crashed", to_json(crashed))));
    ComponentCapsule {
        kind: &STORE,
        component_name: found.store.clone(),
        property: found.property.clone(),
        symptom: found.symptom.clone(),
        step_count: script.step_count(),
        is_setup_error: crashed.is_none() && script.step_count() == 0,
        text: capsule_text(&STORE, &fields),
        stable_text,
    }
}
