//! Tests the inputs that have two plausible meanings, and that whatever is written or suggested can be read.

use crate::shorthands::parse;
use serde_json::{Value, json};
use whitewater_scenario::scenario::{Diagnostic, Scenario, schema};
use whitewater_scenario::{KNOWN_OPTIONS, from_plan};

fn texts(diagnostics: &[Diagnostic]) -> String {
    diagnostics
        .iter()
        .flat_map(|it| [&it.message[..], " ", it.help.as_deref().unwrap_or_default(), "\n"])
        .collect()
}

#[test]
fn doubtful_value_gets_a_warning_and_its_clear_spelling_none() {
    let isolation = |times: &str| format!("timeline: [{{ {times}, do: {{ isolate: {{ node: 'n1' }} }} }}]");
    let round_trips = |share: &str| {
        let buckets = [("0.001", 500), ("0.02", 1000), ("+Inf", 1000)].map(|(bound, count)| {
            format!("etcd_network_peer_round_trip_time_seconds_bucket{{le=\"{bound}\"}} {count}")
        });
        format!(
            "regions: {{ a: {{ nodes: ['n1', 'n2', 'n3'], rtt: {{ a: {{ histogram: {{ buckets: {buckets:?}, {share} }} }} }} }} }}"
        )
    };
    let fio = |count: u32| {
        format!(
            "sync: {{ histogram: {{ metric: 'sync', max: '9ms', buckets: `sync\u{a0}percentiles (msec):\n | 50.00th=[ 6], 99.00th=[ 7]\nissued rwts: total=0,8000,0,{count} short=0` }} }}"
        )
    };
    for (doubtful, remedy, clear) in [
        (
            isolation("at: '2s to 3s'"),
            r#""at": "2s", "for": "1s""#,
            isolation("at: { between: ['2s', '3s'] }"),
        ),
        (isolation("after: '1s-3s'"), r#""for": "2s""#, isolation("after: '1s-3s', for: '1s'")),
        ("loss: 1e-9".to_owned(), "0.000015258", "loss: 0.000015258".to_owned()),
        (
            "links: [{ duplicate: 0.0001 }]".to_owned(),
            "1 in 4096",
            "links: [{ duplicate: 0.001 }]".to_owned(),
        ),
        (round_trips(""), r#""fastest": "50%""#, round_trips("fastest: '50%'")),
        (fio(1), "only 1 of", fio(8000)),
    ] {
        assert!(texts(parse(&doubtful, &[]).unwrap().warnings()).contains(remedy), "{doubtful}");
        assert_eq!(parse(&clear, &[]).unwrap().warnings(), [], "{clear}");
    }
    let fast_half = parse(&round_trips("fastest: 0.5"), &[]).unwrap().plan(1);
    assert!(fast_half.network.links[0].2.latency.sample(u32::MAX) <= 500_000);
}

#[test]
fn fastest_share_ends_at_that_percentile_of_the_whole() {
    let sync = |fields: &str| {
        let buckets = [("0.01", 200), ("0.02", 200), ("0.1", 900), ("+Inf", 1000)]
            .map(|(bound, count)| format!("a_seconds_bucket{{le=\"{bound}\"}} {count}"));
        let text = format!("sync: {{ histogram: {{ buckets: {buckets:?}, max: '1s', {fields} }} }}");
        parse(&text, &[]).unwrap().plan(1).disk.sync
    };
    let whole = sync("");
    for percent in 1..=100 {
        let expected = whole.sample((u64::from(u32::MAX) * percent / 100 - 1) as u32);
        let max = sync(&format!("fastest: '{percent}%'")).sample(u32::MAX);
        assert!(max.abs_diff(expected) < 100, "{percent}%: {max} and {expected}");
    }
}

#[test]
fn advice_keeps_what_was_written() {
    for (setting, remedy) in [
        ("election_timeout=1s,3s", Some(r#""1s-3s""#)),
        ("election_timeout=1000-2000", Some(r#""1s-2s""#)),
        ("election_timeout=0", Some(r#""150ms-300ms""#)),
        ("snapshot_every=10k", Some("in digits")),
        (
            "timeline=[{\"when\": {\"delivered\": \"request_vote\"}, \"do\": \"ring\"}]",
            Some(r#""delivered": { "kind": "request_vote" }"#),
        ),
        ("drift=5", Some(r#""5%""#)),
        ("drift=95", None),
    ] {
        let help = parse("", &[setting]).unwrap_err().remove(0).help;
        assert!(
            help.is_some() == remedy.is_some()
                && help.clone().unwrap_or_default().contains(remedy.unwrap_or_default()),
            "{setting}: {help:?}"
        );
    }
}

#[test]
fn comma_in_an_override_is_never_dropped_in_silence() {
    let numbers = ["1", "64", "128", "500", "1000", "0.5", "1.5"];
    for list in numbers.iter().flat_map(|a| numbers.map(|b| format!("{a},{b}"))) {
        for field in ["entries_per_append", "loss", "seed"] {
            if let Ok(scenario) = parse("", &[&format!("{field}={list}")]) {
                assert!(
                    texts(scenario.warnings()).contains(&format!("--vary {field}={list}")),
                    "{field}={list}"
                );
            }
        }
        assert_eq!(parse("", &[&format!("about={list}")]).unwrap().about(), list);
    }
    assert_eq!(parse("", &["entries_per_append=1,000"]).unwrap().warnings(), []);
}

#[test]
fn trigger_or_filter_that_cannot_work_is_refused() {
    for (entry, cause) in [
        ("when: {}, do: 'ring'", "either `sent` or `delivered`"),
        ("when: { sent: {}, delivered: {} }, do: 'ring'", "either `sent` or `delivered`"),
        ("when: { kind: 'append_entries' }, do: 'ring'", r#""when": { "sent""#),
        ("when: { sent: 'append_entries' }, do: 'ring'", r#""when": { "sent""#),
        ("when: { sent: { to: 'majority' } }, do: 'ring'", "at random"),
        ("when: { sent: { to: 'n4' } }, do: 'ring'", "no n4"),
        ("when: { sent: { to: 'x' } }, as: { x: 'leader' }", "its own name"),
        ("when: { sent: {} }, as: { sender: 'leader' }", "has a meaning"),
        ("when: { sent: { kind: 'client_reply' } }, do: { crash: { node: 'receiver' } }", "is a client"),
        ("at: '1s', do: { crash: { node: 'receiver' } }", r#""when": { "sent""#),
        ("at: '1s', do: { drop: { to: 'client' } }", "client_reply"),
        ("at: '1s', do: { drop: { kind: 'client_reply', to: 'n1' } }", "with `from`"),
        ("at: '1s', do: { drop: { kind: 'client_request', term: 1 } }", "no term"),
        ("at: '1s', do: { straggle: { kind: 'client_request' } }", "between nodes"),
        ("at: '1s', do: { hold: { kind: 'client_request' } }, standing: true", "remove `standing`"),
    ] {
        let errors = parse(&format!("timeline: [{{ {entry} }}]"), &[]).unwrap_err();
        assert!(errors.len() == 1 && texts(&errors).contains(cause), "{entry}: {errors:#?}");
    }
    // Without a trigger on a message, these words are ordinary names.
    parse("timeline: [{ at: '1s', as: 'sender', do: { crash: { node: 'leader' } } }]", &[]).unwrap();
}

#[test]
fn saved_run_of_a_file_at_the_size_limit_opens() {
    let pauses = "{at:'1s',for:'1ms',do:[{pause:{node:'n1'}},{pause:{node:'n2'}}]},";
    let page = "# \"\"\"\"\"\"\"\n".repeat(100_000);
    for fields in [
        format!("timeline: [{}]", pauses.repeat(1_000_000 / pauses.len())),
        format!("sync: {{ histogram: `{page}a_seconds_bucket{{le=\"0.002\"}} 9\na_seconds_count 9` }}"),
    ] {
        let scenario = parse(&fields, &[]).unwrap();
        let plan = scenario.plan(1);
        let saved = scenario.resolved_text(&plan, None);
        assert!(saved.len() > 1 << 20);
        assert!(Scenario::parse("saved.json", &saved).unwrap().plan(1).timeline == plan.timeline);
        from_plan(&plan, "A.").unwrap();
    }
}

/// Every field of the schema, in several wrong places, with values of every type.
#[test]
fn every_suggested_snippet_is_valid() {
    let schema: Value = serde_json::from_str(&schema()).unwrap();
    let objects = schema["$defs"].as_object().unwrap().values().chain([&schema]);
    let objects = objects.flat_map(|object| object["oneOf"].as_array().into_iter().flatten().chain([object]));
    let fields = objects
        .filter_map(|object| object["properties"].as_object())
        .flat_map(|fields| fields.keys().map(String::as_str));
    let mut snippets = std::collections::BTreeSet::new();
    for name in std::collections::BTreeSet::from_iter(fields.chain(KNOWN_OPTIONS)) {
        for value in ["1", "false", r#""lease""#, r#""1s""#, "[1]"] {
            for place in ["@", "disk: { @ }", "timeline: [{ at: '1s', note: 'A.', @ }]"] {
                let errors =
                    parse(&place.replace('@', &format!("{name}: {value}")), &[]).err().unwrap_or_default();
                snippets.extend(errors.iter().filter_map(|error| snippet_in(error.help.as_ref()?)));
            }
        }
    }
    assert!(snippets.len() > 100, "only {} snippets", snippets.len());
    snippets.retain(|snippet| !fits_somewhere(snippet));
    assert!(snippets.is_empty(), "{snippets:#?}");
}

/// The first field with a whole value, as a JSON object.
fn snippet_in(help: &str) -> Option<String> {
    let help = help.replace(", ...", "");
    let (before, after) = help.split_once("\": ")?;
    let value: Value = serde_json::Deserializer::from_str(after).into_iter().next()?.ok()?;
    Some(json!({ before.rsplit('"').next()?: value }).to_string())
}

/// A snippet may lack the fields that belong beside it, but its own value must be right.
fn fits_somewhere(snippet: &str) -> bool {
    let places = ["@", r#"{ "expect": [@] }"#, r#"{ "timeline": [@] }"#, r#"{ "timeline": [{ "do": @ }] }"#];
    places.iter().any(|place| {
        let mut file = json!({ "version": 1, "name": "a", "nodes": 3, "run_for": "5s" });
        let fields: serde_json::Map<_, _> =
            serde_json::from_str(&place.replace('@', snippet)).expect("it is an object");
        file.as_object_mut().expect("a file is an object").extend(fields);
        let errors = Scenario::parse("a.json", &file.to_string()).err().unwrap_or_default();
        errors.iter().all(|error| {
            ["missing", "requires", "needs", "empty timeline entry", "`every`"]
                .iter()
                .any(|word| error.message.contains(word))
        })
    })
}
