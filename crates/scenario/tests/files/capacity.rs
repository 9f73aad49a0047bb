//! Sizes, rates, throttles and their measures in scenario files.

use whitewater_scenario::scenario::Scenario;

fn scenario_text(fields: &str) -> String {
    format!(r#"{{ version: 1, name: "sizes", nodes: 3, run_for: "1s", {fields} }}"#)
}

fn with_throttle(arguments: &str) -> String {
    format!(
        r#"capacity: {{}}, timeline: [{{ at: "0s", do: {{ throttle: {{ node: "n1", {arguments} }} }} }}]"#
    )
}

#[test]
fn each_mistake_gets_one_error_that_explains_it() {
    let wrong_unit = r#"capacity: {}, measure: ["link_bytes"], expect: [{ measured: { what: "link_bytes", at_most: "1s" } }]"#;
    for (fields, expected) in [
        (r#"capacity: { link_rate: "0MB/s" }"#, "omit the rate for no limit"),
        (r#"capacity: { disk_rate: 100 }"#, "a rate such as"),
        (r#"capacity: { state_size: "5000TB" }"#, "at most 100TB"),
        (r#"capacity: { command_size: { one_of: ["1KB", "5GB"] } }"#, "at most 1GiB"),
        (r#"capacity: { link_buffer: { between: ["2MB", "1MB"] } }"#, "2MB is greater than 1MB"),
        (r#"measure: ["catch_up_time"]"#, "needs sizes"),
        (wrong_unit, "is a size"),
        (&with_throttle(""), "missing limit"),
        (&with_throttle(r#"link_rate: "0B/s""#), "at least 1B/s"),
        (&with_throttle(r#"link_rate: "1B/s", peer: "n4""#), "there is no n4"),
        (&with_throttle(r#"disk_rate: "1B/s", peer: "n2""#), "add `link_rate`"),
        (&with_throttle("slowdown: 2"), "nothing to multiply"),
    ] {
        let errors = Scenario::parse("sizes.json", &scenario_text(fields)).expect_err(fields);
        assert!(errors.len() == 1 && errors[0].to_string().contains(expected), "{fields}: {errors:?}");
    }
}

#[test]
fn a_written_plan_keeps_its_sizes_throttles_and_bounds() {
    let fields = r#"capacity: { state_size: "1.5GiB", link_rate: "100Mbit/s", restore_time: "2s" }, disk: { partial_writes: true },
        timeline: [{ at: "0s", do: { throttle: { node: "n1", peer: "leader", one_way: "in", link_rate: "1001B/s", slowdown: 3 } } }],
        measure: ["link_queue", "throughput"], expect: [{ measured: { what: "link_queue", at_most: "1MB" } }, { always: "term < 9" }]"#;
    let plan = Scenario::parse("sizes.json", &scenario_text(fields)).unwrap().plan(1);
    let written = Scenario::format_plan(&plan, None, "Sizes.");
    assert_eq!(Scenario::parse("written.json", &written).unwrap().plan(1), plan, "{written}");
    assert!(plan.without_expectations().bounds().next().is_none());
}

#[test]
fn saved_slowdown_of_no_time_can_be_read() {
    let fields =
        with_throttle("slowdown: 2").replace("capacity: {}", r#"capacity: { snapshot_time: "0ms" }"#);
    let plan = Scenario::parse("a.json", &scenario_text(&fields)).unwrap().plan(1);
    assert_eq!(Scenario::parse("saved.json", &Scenario::format_plan(&plan, None, "Saved.")).err(), None);
}
