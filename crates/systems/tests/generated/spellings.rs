//! Two ways to write the same scenario give the same run.

use crate::file_of;
use crate::run::Run;
use serde_json::{Map, Value, json};
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::setting::Setting;
use whitewater_scenario::{KNOWN_OPTIONS, from_plan};

fn parse(text: &str) -> Scenario {
    Scenario::parse("a.json", text).unwrap_or_else(|errors| panic!("{}\n{text}", errors[0]))
}

/// Calls `edit` on each value with the name of the nearest field, from the inside out.
fn edit_values(field: &str, value: &mut Value, edit: &impl Fn(&str, &mut Value)) {
    match value {
        Value::Object(fields) => fields.iter_mut().for_each(|(name, value)| edit_values(name, value, edit)),
        Value::Array(items) => items.iter_mut().for_each(|item| edit_values(field, item, edit)),
        _ => {}
    }
    edit(field, value);
}

fn with_shorthands(mut file: Value) -> Value {
    edit_values("", &mut file, &|field, value| {
        let pair = if field == "election_timeout" { &*value } else { &value["uniform"] };
        if let (Some(min), Some(max)) = (pair[0].as_str(), pair[1].as_str()) {
            *value = json!(format!("{min}-{max}").replace("us", "µs"));
        } else if let ("loss" | "duplicate" | "reads" | "drift", Some(share)) = (field, value.as_f64()) {
            *value = json!(format!("{}%", share * 100.0));
        }
    });
    for section in ["/network", "/disk", "/clock", "/capacity", "/system/whitewater", "/system/noraft"] {
        let Some(Value::Object(fields)) = file.pointer_mut(section) else { continue };
        let is_short = |(name, _): &(String, Value)| {
            !section.starts_with("/system") || KNOWN_OPTIONS.contains(&name.as_str())
        };
        let (moved, kept): (Map<_, _>, _) = std::mem::take(fields).into_iter().partition(is_short);
        *fields = kept;
        file.as_object_mut().expect("a file is an object").extend(moved);
    }
    file
}

#[test]
fn shorthands_and_saved_files_give_the_same_plan() {
    for number in 0..150 {
        let file = file_of(number);
        let (plan, short) =
            (parse(&file.to_string()).plan(1), parse(&with_shorthands(file.clone()).to_string()));
        assert_eq!(short.plan(1), plan, "{file}");
        for saved in [parse(&short.resolved_text(&plan, None)), from_plan(&plan, "A.").unwrap()] {
            let saved = saved.plan(1);
            assert!(saved.timeline == plan.timeline && saved.chaos == plan.chaos, "{file}");
            assert!(saved.expect == plan.expect, "{file}");
        }
        // The shrinker removes entries and regions that others refer to.
        let later_half = Plan {
            timeline: plan.timeline.iter().skip(plan.timeline.len() / 2).cloned().collect(),
            ..plan.clone()
        };
        let errors = from_plan(&later_half, "A.").err().unwrap_or_default();
        assert!(errors.iter().all(|error| error.message.contains("capacity")), "{errors:?}");
    }
}

/// The value as it is typed in a shell: text without quotes, and numbers as reports print them.
fn as_typed(value: &Value) -> String {
    match (value.as_str(), value.as_u64()) {
        (Some(text), _) => text.to_owned(),
        (_, Some(number @ 1_000..1_000_000)) => format!("{},{:03}", number / 1_000, number % 1_000),
        _ => value.to_string(),
    }
}

#[test]
fn override_means_what_the_field_does() {
    for number in 0..150 {
        let mut file = file_of(number);
        file["about"] = json!(["1,000", "42", "true", ".5", "null"][number as usize % 5]);
        let Value::Object(mut fields) = with_shorthands(file.clone()) else { panic!("a file is an object") };
        // A later `system` or `network` would replace the short names before it.
        let sections = ["system", "network", "disk", "clock", "capacity"];
        let rest = Value::from_iter(sections.iter().filter_map(|name| fields.remove_entry(*name)));
        let settings = Vec::from_iter(
            fields
                .iter()
                .map(|(name, value)| Setting::parse(&format!("{name}={}", as_typed(value))).unwrap()),
        );
        let overridden = Scenario::parse_with("a.json", &rest.to_string(), &settings).unwrap();
        assert_eq!(overridden.plan(1), parse(&file.to_string()).plan(1), "{file}");
        assert_eq!(overridden.about(), file["about"]);
    }
}

#[test]
fn name_of_a_node_does_what_the_node_does() {
    for number in 0..150 {
        let mut file = file_of(number);
        let nodes = (1..=file["nodes"].as_u64().unwrap())
            .map(|node| (format!("an{node}"), json!(format!("n{node}"))));
        let naming = json!({ "at": "0s", "as": Map::from_iter(nodes) });
        file["timeline"] =
            [&naming].into_iter().chain(file["timeline"].as_array().into_iter().flatten()).cloned().collect();
        let mut renamed = file.clone();
        let rename = |field: &str, value: &mut Value| {
            let takes_names = ["node", "peer", "from", "to", "with", "ask", "groups"].contains(&field);
            if let Some(node) = value.as_str().filter(|text| takes_names && text.starts_with('n')) {
                *value = json!(format!("a{node}"));
            }
        };
        edit_values("", &mut renamed, &|field, value| {
            if ["timeline", "pick"].contains(&field) && value.get("do").is_some() {
                edit_values("", &mut value["do"], &rename);
            } else if ["sent", "delivered"].contains(&field) {
                edit_values("", value, &rename);
            }
        });
        assert!(Run::of(&renamed).verdict.trace == Run::of(&file).verdict.trace, "{renamed}");
    }
}
