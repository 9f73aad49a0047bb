//! Tests comparisons: `variants`, `--vary`, and the table in each format.

use crate::measures::{folder_with, run_in};
use serde_json::Value;
use std::fs;
use std::path::Path;

const CRASH: &str = r#"settle: false, clients: [{ count: 1, every: "200ms", timeout: "200ms" }],
    timeline: [{ at: "5s", do: { crash: { node: "leader" } } }]"#;

const TIMEOUTS: &str = r#"--vary 'election_timeout=["150ms","300ms"],["1s","2s"]'"#;

fn json(folder: &Path, line: &str) -> Value {
    serde_json::from_str(&run_in(folder, &format!("{line} --format json")).1).unwrap()
}

#[test]
fn each_row_has_the_numbers_of_its_variant_run_alone() {
    let folder = folder_with("compare-alone", &format!(r#"{CRASH}, measure: ["downtime"]"#));
    let document = json(&folder, &format!("run a.json --seeds 8 {TIMEOUTS}"));
    assert_eq!(
        document["comparison"],
        json(&folder, &format!("run a.json --seeds 8 -j 1 {TIMEOUTS}"))["comparison"]
    );
    for (position, variant) in document["comparison"]["variants"].as_array().unwrap().iter().enumerate() {
        let alone = json(
            &folder,
            &format!("run a.json --seeds 8 --set '{}'", variant["settings"][0].as_str().unwrap()),
        );
        let (alone, cell) = (&alone["scenarios"][0], &variant["columns"]["downtime_mean"]);
        assert_eq!(alone["digest"], document["scenarios"][position]["digest"]);
        assert!(
            (cell["value"].as_f64().unwrap() - alone["measures"][0]["mean"].as_f64().unwrap()).abs() <= 1.0
        );
        assert_eq!(cell["best"], position == 0);
        let worst = json(&folder, variant["replay"].as_str().unwrap());
        assert_eq!(worst["scenarios"][0]["measures"][0]["greatest"], alone["measures"][0]["greatest"]);
    }
}

#[test]
fn variant_that_another_clearly_beats_is_not_among_the_best() {
    // The first variant has the lowest median, but is too noisy to be told from the others.
    let variants =
        r#"settle: false, clients: [{ count: 1, think: "200ms", reads: 0 }], disk: { sync: "1ms" }"#;
    let latencies = r#"--vary 'network.latency={"uniform":["1ms",{"between":["1ms","40ms"]}]},"9ms","10ms"'"#;
    let document =
        json(&folder_with("compare-beaten", variants), &format!("run a.json --seeds 5 {latencies}"));
    let is_best = |row: usize| {
        document["comparison"]["variants"][row]["columns"]["commit_latency_p50"]["best"].as_bool()
    };
    assert_eq!([0, 1, 2].map(is_best), [true, true, false].map(Some));
}

#[test]
fn table_tells_a_difference_from_noise() {
    let folder = folder_with("compare-noise", CRASH);
    for (options, expected) in [
        (format!("--seeds 10 {TIMEOUTS}"), "Downtime is lowest with election_timeout=150ms-300ms."),
        (format!("--seeds 2 {TIMEOUTS}"), "takes at least 5 seeds"),
        (
            "--seeds 10 --vary heartbeat=49ms,50ms".to_owned(),
            "The differences in downtime are within the noise.",
        ),
        ("--seeds 5 --vary about=a,b".to_owned(), "about=b has the same runs as about=a"),
    ] {
        let (code, text, _) = run_in(&folder, &format!("run a.json {options}"));
        assert!(code == 0 && text.contains(expected), "{text}");
    }
}

#[test]
fn largest_comparison_fits_the_screen_and_a_larger_one_is_refused() {
    let variants = r#"variants: { "a name that is far too long 1 for any terminal column": {}, "a name that is far too long 2 for any terminal column": {} }"#;
    let folder = folder_with("compare-size", &format!("{CRASH}, {variants}"));
    let (code, text, _) =
        run_in(&folder, "run a.json --seeds 5 --vary pre_vote=false,true --vary nodes=3,4,5");
    // A command is never broken, so that it can be copied.
    let table = Vec::from_iter(text.lines().take(15));
    assert!(
        code == 0 && text.lines().count() < 24 && table.iter().all(|line| line.chars().count() <= 80),
        "{text}"
    );
    assert!(table[14].starts_with("#12 "), "{text}");
    let (code, text, errors) = run_in(&folder, "run a.json --vary pre_vote=false,true --vary nodes=3,4,5,6");
    assert!(code == 2 && text.is_empty() && errors.contains("too many variants: 16"), "{errors}");
}

#[test]
fn unsafe_variant_fails_and_is_not_the_best() {
    let variants =
        r#"variants: { correct: {}, unsafe: { bug: "votes-twice", election_timeout: ["150ms", "151ms"] } }"#;
    let folder = folder_with("compare-unsafe", &format!("{CRASH}, {variants}"));
    let (code, text, _) = run_in(&folder, "run a.json --seeds 10");
    let row = text.lines().find(|line| line.starts_with("FAIL unsafe")).expect(&text);
    assert!(code == 1 && !row.contains('*') && !text.contains("lowest with unsafe"), "{text}");
    assert_eq!(run_in(&folder, text.lines().rfind(|line| line.contains("--trace")).unwrap()).0, 1);
    let (code, _, errors) = run_in(&folder, "run a.json --seeds 10 --format csv");
    assert!(code == 1 && errors.contains("--set variant=unsafe"), "{errors}");
    let (code, text, _) = run_in(&folder, "fuzz a.json --seeds 2");
    assert!(code == 1 && text.contains("FAIL a (unsafe)") && text.contains("PASS a (correct)"), "{text}");
}

#[test]
fn names_stay_text_in_every_format() {
    let folder = folder_with(
        "compare-names",
        &format!(r#"{CRASH}, variants: {{ "=1+1,x": {{}}, "<b>a|b</b>": {{ nodes: 5 }} }}"#),
    );
    let output = |format| run_in(&folder, &format!("run a.json --seeds 5 --format {format}")).1;
    assert!(output("csv").lines().nth(1).unwrap().starts_with(r#""'=1+1,x",PASS,5,"#));
    assert!(output("markdown").contains(r"| \<b\>a\|b\</b\> | PASS |"));
    assert_eq!(json(&folder, "run a.json --seeds 5")["comparison"]["variants"][1]["name"], "<b>a|b</b>");
    assert_eq!(run_in(&folder, "report a.json --seeds 5 -o a.html").0, 0);
    let page = fs::read_to_string(folder.join("a.html")).unwrap();
    assert!(page.contains("&lt;b&gt;a|b") && !page.contains("<b>a|b"));
    assert_eq!(page.matches("class=\"strip\"").count(), 8, "four measures of two variants");
}

#[test]
fn short_name_goes_to_the_system_under_test() {
    let folder = folder_with("compare-system", CRASH);
    assert_eq!(run_in(&folder, &format!("run a.json --seeds 5 --system noraft {TIMEOUTS}")).0, 0);
    let (code, _, errors) = run_in(&folder, "run a.json --system noraft --vary entries_per_append=1,2");
    assert!(code == 2 && errors.contains("entries_per_append"), "{errors}");
}

#[test]
fn variants_may_be_named_like_booleans() {
    let folder = folder_with(
        "compare-on-off",
        &format!("{CRASH}, variants: {{ off: {{}}, on: {{ pre_vote: true }} }}"),
    );
    let (code, text, errors) = run_in(&folder, "run a.json --seeds 2");
    assert!(code == 0 && text.lines().any(|line| line.starts_with("on ")), "{text}{errors}");
}

#[test]
fn what_the_numbers_leave_out_is_named() {
    let folder = folder_with("compare-warnings", CRASH);
    for (options, warning) in [
        ("--set 'timeline[0].at=10ms' --set 'timeline[0].do.crash.node=n1'", "a fault can begin"),
        (r#"--set 'election_timeout=["5s","6s"]' --set run_for=8s"#, "the start-up, which"),
        ("--set in_order=true --set loss=0.1", "costs no TCP timeout"),
    ] {
        let run = |options| run_in(&folder, &format!("run a.json --seeds 2 --vary nodes=3,5 {options}")).1;
        assert!(run(options).contains(warning), "{}", run(options));
        assert!(!run("").contains(warning));
    }
}
