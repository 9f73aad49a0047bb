//! Tests the forms that are converted as a file is read.

use crate::schema::schema_errors_of;
use whitewater_scenario::scenario::setting::Setting;
use whitewater_scenario::scenario::{Diagnostic, Scenario};

pub(crate) fn parse(fields: &str, overrides: &[&str]) -> Result<Scenario, Vec<Diagnostic>> {
    let settings = Vec::from_iter(overrides.iter().map(|text| Setting::parse(text).expect("it has a path")));
    Scenario::parse_with("a.json", &file_with(fields), &settings)
}

fn file_with(fields: &str) -> String {
    format!(r#"{{ "version": 1, "name": "a", "nodes": 3, "run_for": "5s", {fields} }}"#)
}

#[test]
fn setting_means_the_same_in_a_file_and_in_an_override() {
    for (name, value, long_form) in [
        ("pre_vote", "true", "system: { whitewater: { pre_vote: 1 } }"),
        ("pipeline", "0", "system: { whitewater: { pipeline: 0 } }"),
        ("loss", r#""1%""#, "network: { loss: 0.01 }"),
        ("latency", r#""300µs""#, "network: { latency: '300us' }"),
        ("latency", r#""20-80ms""#, "network: { latency: { uniform: ['20ms', '80ms'] } }"),
        ("settle_within", r#""5min""#, "settle_within: '300s'"),
        ("heartbeat", r#""10ms-20ms""#, "heartbeat: { between: ['10ms', '20ms'] }"),
        ("preset", r#""Consul""#, "preset: 'consul'"),
        ("election_timeout", r#""1s to 2s""#, "election_timeout: ['1s', '2s']"),
        (
            "expect",
            r#"[{ "measured": { "what": "longest outage", "at_most": "1s" } }]"#,
            "measure: ['longest_outage'], expect: [{ measured: { what: 'longest_outage', at_most: '1s' } }]",
        ),
        (
            "timeline",
            r#"[{ "at": "1s", "id": "a", "for": "1s", "do": ["heal", { "drop": { "kind": "AppendEntries" } }, "ring"] }]"#,
            "timeline: [{ id: 'a', at: '1s', do: 'heal' }, { at: '1s', do: { drop: { kind: 'append_entries' } }, for: '1s' },
                { at: '1s', do: 'ring', for: '1s' }]",
        ),
        (
            "timeline",
            r#"[{ "as": "a", "after": "1s", "do": [{ "transfer": { "to": "follower" } }, { "pause": { "node": "a" } }] }]"#,
            "timeline: [{ after: '1s', as: { a: 'follower' }, do: { transfer: { to: 'a' } } },
                { after: '0s', do: { pause: { node: 'a' } } }]",
        ),
    ] {
        let (field, expected) = (format!(r#""{name}": {value}"#), parse(long_form, &[]).unwrap().plan(1));
        assert_eq!(parse(&field, &[]).unwrap().plan(1), expected, "{field}");
        assert_eq!(parse("", &[&format!("{name}={}", value.trim_matches('"'))]).unwrap().plan(1), expected, "{field}");
        assert_eq!(schema_errors_of(&file_with(&field)), [""; 0], "{field}");
    }
}

#[test]
fn override_wins_over_a_short_name_and_another_system_keeps_it() {
    for (fields, overrides, long_form) in [
        ("loss: 0.5", &["loss=.01"][..], "network: { loss: 0.01 }"),
        ("snapshot_every: 5", &["snapshot_every=2,000"], "system: { whitewater: { snapshot_every: 2000 } }"),
        ("snapshot_every: 5", &["system=noraft"], "system: { noraft: { snapshot_every: 5 } }"),
        ("preset: 'etcd', pre_vote: false", &[], "preset: 'etcd', system: { whitewater: { pre_vote: 0 } }"),
        ("loss: '5%', network: { loss: 0.05 }", &[], "network: { loss: 0.05 }"),
    ] {
        assert_eq!(
            parse(fields, overrides).unwrap().plan(1),
            parse(long_form, &[]).unwrap().plan(1),
            "{fields}"
        );
    }
}

#[test]
fn random_values_of_a_list_have_the_paths_of_the_file() {
    let timeline = "timeline: [{ at: '1s', for: '1s-2s', do: ['ring', { delay: { takes: '1ms-9ms' } }] }, { at: '2s-3s', do: 'heal' }]";
    let plan = parse(timeline, &[]).unwrap().plan(1);
    assert_eq!(
        Vec::from_iter(plan.drawn.iter().map(|(path, _)| path)),
        ["timeline[0].for", "timeline[0].do[1].delay.takes", "timeline[1].at"]
    );
    assert_eq!(plan.timeline[0].duration, plan.timeline[1].duration);
}

#[test]
fn short_options_go_to_the_system_that_a_full_path_names_later() {
    let expected = parse("system: { program: { pre_vote: 0, rpc_timeout: 1 } }", &[]).unwrap().plan(1).system;
    let short = "pre_vote=false";
    let full = "system.program.rpc_timeout=1";
    for (fields, overrides) in [("pre_vote: false", &[full][..]), ("", &[short, full]), ("", &[full, short])]
    {
        assert_eq!(parse(fields, overrides).unwrap().plan(1).system, expected, "{fields} {overrides:?}");
    }
    assert!(parse("system: { noraft: {} }", &[full]).is_err());
}
