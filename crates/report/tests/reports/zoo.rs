//! The zoo: both tables fit a screen, and say of each bug how soon it was found and how small it can be told.

use serde_json::{Value, json};
use whitewater_campaign::shrink::Size;
use whitewater_campaign::smallest::Smallest;
use whitewater_campaign::truth::Stories;
use whitewater_campaign::zoo::{Bag, Caught, Sighting};
use whitewater_check::property::Property;
use whitewater_report::zoo::{Hunted, Looked, document, json_lines, markdown, table};

/// The width of a screen that the tables are to fit.
const SCREEN: usize = 120;

type Seen = Option<(u64, &'static str)>;

fn bag(campaigns: &[(Seen, Seen)]) -> Bag {
    let sighting = |(seeds, what): (u64, &str)| Sighting { seeds, what: what.to_owned() };
    let caught = |&(early, outcome): &(Seen, Seen)| Caught {
        early: early.map(sighting),
        outcome: outcome.map(sighting),
        runs: 10,
    };
    Bag { campaigns: campaigns.iter().map(caught).collect() }
}

fn hunted(bug: Option<&'static str>, campaign: &'static str, properties: &[Property], bag: Bag) -> Hunted {
    Hunted {
        bug,
        about: "Something is wrong.",
        section: "§5.3",
        properties: properties.to_vec(),
        seen: &["somewhere#1", "elsewhere#2"],
        campaign,
        bag,
        smallest: None,
        hunt_ms: 7,
        shrink_ms: 0,
    }
}

/// A bug of safety that was shrunk, with names as long as any; one of progress; one that was missed; no bug.
fn zoo() -> Vec<Hunted> {
    use Property::{AcknowledgedMeansKept, CommittedByTheRule, LogMatching, Progress};
    let both = (Some((9, "committed_by_the_rule")), Some((1_029, "acknowledged_means_kept")));
    let safety = [CommittedByTheRule, AcknowledgedMeansKept];
    let smallest = Smallest {
        seed: 1_029,
        property: AcknowledgedMeansKept,
        from: Size { steps: 12_340, faults: 107, nodes: 5 },
        to: Size { steps: 31, faults: 2, nodes: 3 },
    };
    let late = (None, Some((20, "commit latency p50 at most 150.0ms")));
    vec![
        Hunted {
            smallest: Some(smallest),
            shrink_ms: 5,
            ..hunted(Some("forgets-sessions-with-the-leader"), "small", &safety, bag(&[both; 2]))
        },
        hunted(Some("redirects-to-itself"), "liveness", &[Progress], bag(&[late; 2])),
        hunted(Some("skips-replay"), "default", &[LogMatching], bag(&[(None, None), (None, None)])),
        hunted(None, "small", &[], bag(&[(None, None), (None, None)])),
    ]
}

#[test]
fn a_table_says_how_soon_and_another_how_small() {
    let text = table(&zoo()).to_string();
    let lines = [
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
    assert_eq!(text.lines().collect::<Vec<_>>(), lines);
    assert!(text.lines().all(|line| line.chars().count() <= SCREEN), "{text}");
}

#[test]
fn stories_have_the_share_that_names_the_step_and_what_they_say_falsely() {
    let told = |named, false_accusations| Some(Stories { told: 25, named, false_accusations });
    let looked = |(hunted, stories): (Hunted, Option<Stories>)| Looked { hunted, stories, untried: 0 };
    let all: Vec<_> =
        zoo().into_iter().zip([told(24, 0), None, told(25, 1), told(0, 3)]).map(looked).collect();
    let text = table(&all).to_string();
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
    let kept = markdown(&all, "whitewater zoo", (2, 1_000));
    assert!(
        kept.contains("| 12,340 -> 31 | 107 -> 2 | 24/25 | 0 |") && kept.contains("| small | 20 | 0/2 | 3 |"),
        "{kept}"
    );
    let json: Value =
        serde_json::from_str(&document(&all, "whitewater zoo", (2, 1_000), 1)).expect("it is one document");
    let stories = |row: usize| json["bugs"][row]["stories"].clone();
    assert_eq!(stories(0), json!({ "told": 25, "named": 24, "false_accusations": 0 }));
    assert_eq!(stories(1), Value::Null);
}

#[test]
fn what_was_not_tried_is_not_only_missed() {
    let missed = zoo().swap_remove(2);
    let row = Looked { hunted: missed, stories: None, untried: 1 };
    let text = table(std::slice::from_ref(&row)).to_string();
    let remark = "     missed by 2 of 2 campaigns; the bug was never triggered in 1 of them";
    assert_eq!(text.lines().nth(2), Some(remark));
    assert!(markdown(&[row], "whitewater zoo", (2, 1_000)).contains("| 0/2, 1 not triggered | - | - |"));
}

#[test]
fn there_is_no_second_table_where_nothing_was_shrunk() {
    let text = table(&zoo()[1..]).to_string();
    assert!(!text.contains("shrunk") && text.lines().count() == 8, "{text}");
}

#[test]
fn what_is_found_where_nothing_is_wrong_is_said() {
    let found = bag(&[(None, None), (None, Some((4, "log_matching")))]);
    let text = table(&[hunted(None, "small", &[], found)]).to_string();
    let rows: Vec<&str> = text.lines().skip(1).collect();
    assert!(rows[0].starts_with("FAIL (no bug)") && rows[0].ends_with("log_matching"), "{text}");
    assert_eq!(rows[1], "     the correct Raft failed in 1 of 2 campaigns");
}

#[test]
fn the_file_to_keep_has_a_dash_where_no_run_was_shrunk() {
    let text = markdown(&zoo(), "whitewater zoo", (2, 1_000));
    let rows = |start| text.lines().filter_map(|line| line.strip_prefix(start)).collect::<Vec<_>>();
    assert_eq!(
        rows("| forgets-sessions-with-the-leader "),
        [
            "| small | 2/2 | 9 | 9 | committed_by_the_rule | acknowledged_means_kept | 1,029 |",
            "| 12,340 -> 31 | 107 -> 2 | - | - |",
            "| Something is wrong. | §5.3 | somewhere#1, elsewhere#2 |",
        ]
    );
    assert_eq!(rows("| redirects-to-itself ")[1], "| - | - | - | - |");
    let heads = [rows("| bug "), rows("| campaign ")].concat().concat();
    for head in heads.split('|').map(str::trim).filter(|head| !["", "description"].contains(head)) {
        assert!(text.contains(&format!("*{head}*")), "{head} is explained:\n{text}");
    }
}

#[test]
fn the_page_counts_missed_bugs_and_smaller_samples() {
    let page = |campaigns| markdown(&zoo(), "whitewater zoo", (campaigns, 1_000));
    assert!(page(2).contains("covers 3 bugs: 2 found by every campaign"));
    assert!(!page(2).contains("The sample is smaller"));
    assert!(page(3).contains("The sample is smaller for 3 bugs"));
}

#[test]
fn of_a_bug_without_a_public_report_the_file_to_keep_says_so() {
    let unseen: Vec<Hunted> = zoo().into_iter().map(|one| Hunted { seen: &[], ..one }).collect();
    let text = markdown(&unseen, "whitewater zoo", (2, 1_000));
    assert_eq!(text.matches("| §5.3 | none known |").count(), 3, "{text}");
    assert!(text.contains("and 0 with a public report"), "{text}");
}

#[test]
fn programs_are_told_the_size_before_and_after() {
    let all: Value = serde_json::from_str(&document(&zoo(), "whitewater zoo", (2, 1_000), 3)).unwrap();
    let size =
        |steps: u32, faults: u32, nodes: u32| json!({"steps": steps, "faults": faults, "nodes": nodes});
    let shrunk = json!({
        "seed": "1029", "property": "acknowledged_means_kept", "from": size(12_340, 107, 5), "to": size(31, 2, 3)
    });
    assert_eq!((&all["bugs"][0]["shrunk"], &all["bugs"][1]["shrunk"]), (&shrunk, &Value::Null));
    assert_eq!(all["env"]["elapsed_ms"], 33);
    assert_eq!(all["env"]["shrink_ms"], json!([5, 0, 0, 0]));
    let lines = json_lines(&zoo());
    let first: Value = serde_json::from_str(lines.lines().next().unwrap()).unwrap();
    assert_eq!(first["shrunk"], shrunk);
}
