//! Tests of the text output of `whitewater fuzz`: its default content and order, and the details
//! that `-v` adds.

use crate::common::{FAULT_FREE_JSON, cli_command, stderr, stdout, temp_dir, temp_dir_with};
use std::fs;
use std::path::Path;

/// Runs `fuzz` in `folder` and asserts its exit code. Returns stderr without progress lines,
/// followed by stdout.
fn run_fuzz(folder: &Path, args: &str, expected_code: i32) -> String {
    let output =
        cli_command(&["fuzz"]).args(args.split(' ')).current_dir(folder).output().expect("it starts");
    let messages = stderr(&output);
    assert_eq!(output.status.code(), Some(expected_code), "{messages}{}", stdout(&output));
    let messages: String = messages.split_inclusive('\n').filter(|line| !line.contains(" seeds/s")).collect();
    messages + &stdout(&output)
}

/// Parses each "FAIL" heading in `text` into the violated property and the number of failed runs.
fn failure_headings(text: &str) -> Vec<(&str, u32)> {
    text.lines()
        .filter_map(|line| {
            let (property, runs) = line.strip_prefix("FAIL ")?.split_once(" (")?.1.split_once("), ")?;
            Some((property.split(',').next()?, runs.split(' ').next()?.parse().ok()?))
        })
        .collect()
}

#[test]
#[ignore = "slow"]
fn passing_campaign_prints_detailed_statistics_only_when_verbose() {
    let folder = temp_dir_with("output-passing", &[("calm.json", FAULT_FREE_JSON)]);
    let header = "Testing built-in Raft on calm.json, seeds 1..20\nPASS calm  seeds 1..20\n";
    let footer = "Simulated 70.44s: 33 elections won, 0 crashes, 0 partitions.\n\
                  The recovery check added 20 crashes.\n\
                  Committed 662 commands; checked 16 properties in 9,057 steps.\n\
                  PASSED built-in Raft: 20 runs passed, 0 failed\n";
    assert_eq!(run_fuzz(&folder, "calm.json --seeds 20", 0), [header, footer].concat());
    let verbose_output = run_fuzz(&folder, "calm.json --seeds 20 -v", 0);
    assert!(verbose_output.starts_with(header) && verbose_output.ends_with(footer), "{verbose_output}");
    for counter_text in ["\n     3 nodes, ", "\nTotal:   20 runs, ", "\nMarkers: ", "\nNever reached: "] {
        assert!(verbose_output.contains(counter_text), "{counter_text}: {verbose_output}");
    }
}

#[test]
#[ignore = "slow"]
fn failures_are_printed_in_order_of_increasing_severity() {
    let args = "campaign/small --seeds 100 --bug truncates-matching --no-shrink";
    let default_output = run_fuzz(&temp_dir("output-brief"), args, 1);
    // Failures are listed by increasing severity: liveness, protocol invariants, then safety.
    let mut expected = vec![
        ("progress", 17),
        ("commit_durability", 9),
        ("monotonicity", 8),
        ("leader_completeness", 6),
        ("acknowledged_means_kept", 53),
    ];
    assert_eq!(failure_headings(&default_output), expected, "{default_output}");
    assert!(
        default_output.contains(", 9 runs\n  (1 more variant of this failure: see -v)\n"),
        "{default_output}"
    );
    let (other_failures, worst_failure) = default_output.rsplit_once("\nFAIL ").unwrap();
    assert_eq!(other_failures.matches("\n  whitewater why ").count(), 4, "{default_output}");
    assert!(
        !other_failures.contains("node  event\n") && worst_failure.contains("node  event\n"),
        "{default_output}"
    );
    assert!(worst_failure.contains(".json\n\nFAILED "), "only the result follows: {default_output}");

    let folder = temp_dir("output-verbose");
    let verbose_output = run_fuzz(&folder, &format!("{args} -v"), 1);
    expected.splice(1..2, [("commit_durability", 1), ("commit_durability", 8)]);
    assert_eq!(failure_headings(&verbose_output), expected, "{verbose_output}");
    assert_eq!(verbose_output.matches("node  event\n").count(), expected.len(), "{verbose_output}");
    for capsule_file in fs::read_dir(folder.join("reports/failures")).unwrap() {
        assert!(
            verbose_output.contains(capsule_file.unwrap().file_name().to_str().unwrap()),
            "{verbose_output}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn failure_output_says_whether_it_shows_the_original_shrunk_or_saved_run() {
    let folder = temp_dir("output-origin");
    for (extra_args, expected_caption, last_step) in [
        (" --no-shrink", "Seed 326. Steps of the original run:", "37"),
        ("", "Seed 326, shrunk from 37 steps to 12. Steps of the shrunk run:", "12"),
        (" --no-shrink", "Seed 326. Steps of the saved capsule:", "12"),
    ] {
        let text =
            run_fuzz(&folder, &format!("campaign/small --seeds 326..326 --bug forgets-vote{extra_args}"), 1);
        assert!(text.contains(&format!("\n  {expected_caption}\n  step ")), "{expected_caption}: {text}");
        let last_row = text.lines().rfind(|line| line.contains("becomes leader")).unwrap();
        assert_eq!(last_row.split_whitespace().next(), Some(last_step), "{text}");
    }
}

#[test]
#[ignore = "slow"]
fn previously_saved_failure_is_printed_with_the_seed_that_found_it() {
    let folder = temp_dir("output-saved-seed");
    let fuzz_seed = |seed: u64| {
        run_fuzz(&folder, &format!("campaign/small --seed {seed} --bug forgets-vote --no-shrink"), 1)
    };
    // Seed 587 fails in fewer steps than seed 326, so its run replaces the saved failure of seed 326
    // and is kept when seed 326 runs again.
    for (seed, expected_caption) in
        [(326, "Seed 326. "), (587, "Seed 587. "), (326, "Seed 587, saved earlier, ")]
    {
        let text = fuzz_seed(seed);
        assert!(text.contains(&format!("\n  {expected_caption}")), "{expected_caption}: {text}");
    }
}
