//! Tests of the report on the bug zoo (the catalogue of bugs planted in the built-in Raft). For each
//! bug, the report shows how many seeds it takes to detect the bug, how far the failing run shrinks,
//! and how often the explanation identifies the faulty step.

use serde_json::{Value, json};
use whitewater_campaign::blame_check::BlameCheckTotals;
use whitewater_campaign::shrink::FailingRunSize;
use whitewater_campaign::smallest::SmallestRun;
use whitewater_campaign::zoo::{CampaignResult, Detection, DetectionResults};
use whitewater_check::property::Property;
use whitewater_report::zoo::{BugResult, CheckedBugResult, document, json_lines, markdown, table};

/// The terminal width that the tables must fit.
const SCREEN_WIDTH: usize = 120;

/// The number of seeds that a campaign needed to detect a bug, and the name of the violation.
/// `None` if the campaign detected nothing.
type SeedsAndViolation = Option<(u64, &'static str)>;

fn detection_results(campaigns: &[(SeedsAndViolation, SeedsAndViolation)]) -> DetectionResults {
    let to_detection = |(seeds_to_detect, violation_name): (u64, &str)| Detection {
        seeds: seeds_to_detect,
        what: violation_name.to_owned(),
    };
    let campaign_result =
        |&(invariant_violation, property_violation): &(SeedsAndViolation, SeedsAndViolation)| {
            CampaignResult {
                early: invariant_violation.map(to_detection),
                outcome: property_violation.map(to_detection),
                runs: 10,
            }
        };
    DetectionResults { campaigns: campaigns.iter().map(campaign_result).collect() }
}

fn bug_result(
    bug: Option<&'static str>,
    campaign_name: &'static str,
    properties: &[Property],
    results: DetectionResults,
) -> BugResult {
    BugResult {
        bug,
        about: "Something is wrong.",
        section: "§5.3",
        properties: properties.to_vec(),
        seen: &["somewhere#1", "elsewhere#2"],
        campaign: campaign_name,
        bag: results,
        smallest: None,
        hunt_ms: 7,
        shrink_ms: 0,
    }
}

/// Returns sample results for four cases: a safety bug whose failing run was shrunk (with long names,
/// to test column widths), a liveness bug, an undetected bug, and Raft without a planted bug.
fn sample_results() -> Vec<BugResult> {
    use Property::{AcknowledgedMeansKept, CommittedByTheRule, LogMatching, Progress};
    let safety_bug_detections =
        (Some((9, "committed_by_the_rule")), Some((1_029, "acknowledged_means_kept")));
    let safety_properties = [CommittedByTheRule, AcknowledgedMeansKept];
    let shrunk_run = SmallestRun {
        seed: 1_029,
        property: AcknowledgedMeansKept,
        from: FailingRunSize { steps: 12_340, faults: 107, nodes: 5 },
        to: FailingRunSize { steps: 31, faults: 2, nodes: 3 },
    };
    let latency_bug_detections = (None, Some((20, "commit latency p50 at most 150.0ms")));
    vec![
        BugResult {
            smallest: Some(shrunk_run),
            shrink_ms: 5,
            ..bug_result(
                Some("forgets-sessions-with-the-leader"),
                "small",
                &safety_properties,
                detection_results(&[safety_bug_detections; 2]),
            )
        },
        bug_result(
            Some("redirects-to-itself"),
            "liveness",
            &[Progress],
            detection_results(&[latency_bug_detections; 2]),
        ),
        bug_result(
            Some("skips-replay"),
            "default",
            &[LogMatching],
            detection_results(&[(None, None), (None, None)]),
        ),
        bug_result(None, "small", &[], detection_results(&[(None, None), (None, None)])),
    ]
}

#[test]
fn planted_bug_tables_show_seeds_to_detection_and_shrunk_run_sizes() {
    let text = table(&sample_results()).to_string();
    let expected_lines = [
        "     bug                               campaign  median  p90  property  first violations",
        "PASS forgets-sessions-with-the-leader  small          9    9     1,029  committed_by_the_rule -> acknowledged_means_kept",
        "PASS redirects-to-itself               liveness      20   20        20  commit latency p50 at most 150.0ms",
        "FAIL skips-replay                      default        -    -         -  never",
        "     missed by 2 of 2 campaigns",
        "PASS (no bug)                          small          -    -",
        "     median, p90: seeds to any violation; property: median seeds to a safety or liveness violation",
        "",
        "     shrunk                            violated                  seed         steps    faults   nodes",
        "     forgets-sessions-with-the-leader  acknowledged_means_kept  1,029  12,340 -> 31  107 -> 2  5 -> 3",
        "",
        "3 passed, 1 failed",
    ];
    assert_eq!(text.lines().collect::<Vec<_>>(), expected_lines);
    assert!(text.lines().all(|line| line.chars().count() <= SCREEN_WIDTH), "{text}");
}

#[test]
fn reports_show_how_often_explanations_found_the_root_cause() {
    let root_cause_counts = |correct_root_causes, false_blames| {
        Some(BlameCheckTotals { told: 25, named: correct_root_causes, false_accusations: false_blames })
    };
    let with_root_cause_counts = |(result, counts): (BugResult, Option<BlameCheckTotals>)| CheckedBugResult {
        hunted: result,
        stories: counts,
        untried: 0,
    };
    let rows: Vec<_> = sample_results()
        .into_iter()
        .zip([root_cause_counts(24, 0), None, root_cause_counts(25, 1), root_cause_counts(0, 3)])
        .map(with_root_cause_counts)
        .collect();
    let text = table(&rows).to_string();
    let lines: Vec<&str> = text.lines().skip_while(|line| !line.contains("explained")).collect();
    let expected = [
        "     explained                         runs  cause found  false blame",
        "     forgets-sessions-with-the-leader    25        24/25            0",
        "     skips-replay                        25        25/25            1",
        "     (no bug)                            25            -            3",
        "",
        "3 passed, 1 failed",
    ];
    assert_eq!(lines, expected);
    let markdown_text = markdown(&rows, "whitewater zoo", (2, 1_000));
    assert!(
        markdown_text.contains("| 12,340 -> 31 | 107 -> 2 | 24/25 | 0 |")
            && markdown_text.contains("| small | 20 | 0/2 | 3 |"),
        "{markdown_text}"
    );
    let json: Value =
        serde_json::from_str(&document(&rows, "whitewater zoo", (2, 1_000), 1)).expect("it is one document");
    let root_cause_counts_of = |row: usize| json["bugs"][row]["stories"].clone();
    assert_eq!(root_cause_counts_of(0), json!({ "told": 25, "named": 24, "false_accusations": 0 }));
    assert_eq!(root_cause_counts_of(1), Value::Null);
}

#[test]
fn report_says_when_an_undetected_bug_was_never_triggered() {
    let missed_bug = sample_results().swap_remove(2);
    let row = CheckedBugResult { hunted: missed_bug, stories: None, untried: 1 };
    let text = table(std::slice::from_ref(&row)).to_string();
    let expected_note = "     missed by 2 of 2 campaigns; the bug was never triggered in 1 of them";
    assert_eq!(text.lines().nth(2), Some(expected_note));
    assert!(markdown(&[row], "whitewater zoo", (2, 1_000)).contains("| 0/2, 1 not triggered | - | - |"));
}

#[test]
fn shrink_table_is_omitted_when_nothing_was_shrunk() {
    let text = table(&sample_results()[1..]).to_string();
    assert!(!text.contains("shrunk") && text.lines().count() == 8, "{text}");
}

#[test]
fn violation_without_planted_bug_is_reported_as_failure() {
    let detections = detection_results(&[(None, None), (None, Some((4, "log_matching")))]);
    let text = table(&[bug_result(None, "small", &[], detections)]).to_string();
    let rows: Vec<&str> = text.lines().skip(1).collect();
    assert!(rows[0].starts_with("FAIL (no bug)") && rows[0].ends_with("log_matching"), "{text}");
    assert_eq!(rows[1], "     the correct Raft failed in 1 of 2 campaigns");
}

#[test]
fn planted_bug_markdown_shows_a_dash_for_missing_values() {
    let text = markdown(&sample_results(), "whitewater zoo", (2, 1_000));
    let rows_starting_with =
        |prefix| text.lines().filter_map(|line| line.strip_prefix(prefix)).collect::<Vec<_>>();
    assert_eq!(
        rows_starting_with("| forgets-sessions-with-the-leader "),
        [
            "| small | 2/2 | 9 | 9 | committed_by_the_rule | acknowledged_means_kept | 1,029 |",
            "| 12,340 -> 31 | 107 -> 2 | - | - |",
            "| Something is wrong. | §5.3 | somewhere#1, elsewhere#2 |",
        ]
    );
    assert_eq!(rows_starting_with("| redirects-to-itself ")[1], "| - | - | - | - |");
    let headings = [rows_starting_with("| bug "), rows_starting_with("| campaign ")].concat().concat();
    for heading in headings.split('|').map(str::trim).filter(|heading| !["", "description"].contains(heading))
    {
        assert!(text.contains(&format!("*{heading}*")), "{heading} is explained:\n{text}");
    }
}

#[test]
fn markdown_notes_planted_bugs_that_ran_fewer_campaigns_than_requested() {
    let markdown_for =
        |campaign_count| markdown(&sample_results(), "whitewater zoo", (campaign_count, 1_000));
    assert!(markdown_for(2).contains("covers 3 bugs: 2 found by every campaign"));
    assert!(!markdown_for(2).contains("The sample is smaller"));
    assert!(markdown_for(3).contains("The sample is smaller for 3 bugs"));
}

#[test]
fn planted_bug_markdown_marks_bugs_with_no_known_real_world_report() {
    let bugs_without_known_report: Vec<BugResult> =
        sample_results().into_iter().map(|bug| BugResult { seen: &[], ..bug }).collect();
    let text = markdown(&bugs_without_known_report, "whitewater zoo", (2, 1_000));
    assert_eq!(text.matches("| §5.3 | none known |").count(), 3, "{text}");
    assert!(text.contains("and 0 with a public report"), "{text}");
}

#[test]
fn planted_bug_json_includes_run_sizes_before_and_after_shrinking() {
    let zoo_json: Value =
        serde_json::from_str(&document(&sample_results(), "whitewater zoo", (2, 1_000), 3)).unwrap();
    let size_json =
        |steps: u32, faults: u32, nodes: u32| json!({"steps": steps, "faults": faults, "nodes": nodes});
    let expected_shrunk = json!({
        "seed": "1029", "property": "acknowledged_means_kept", "from": size_json(12_340, 107, 5), "to": size_json(31, 2, 3)
    });
    assert_eq!(
        (&zoo_json["bugs"][0]["shrunk"], &zoo_json["bugs"][1]["shrunk"]),
        (&expected_shrunk, &Value::Null)
    );
    assert_eq!(zoo_json["env"]["elapsed_ms"], 33);
    assert_eq!(zoo_json["env"]["shrink_ms"], json!([5, 0, 0, 0]));
    let lines = json_lines(&sample_results());
    let first_line: Value = serde_json::from_str(lines.lines().next().unwrap()).unwrap();
    assert_eq!(first_line["shrunk"], expected_shrunk);
}
