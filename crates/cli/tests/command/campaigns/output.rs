//! The text output of `fuzz`: what it shows by default, in which order, and what `-v` adds.

use crate::common::{CALM_JSON, cli_command, stderr, stdout, temp_dir, temp_dir_with};
use std::fs;
use std::path::Path;

/// Runs `fuzz` in `folder` and asserts its exit code. Returns stderr without progress lines,
/// followed by stdout.
fn fuzz(folder: &Path, args: &str, code: i32) -> String {
    let output =
        cli_command(&["fuzz"]).args(args.split(' ')).current_dir(folder).output().expect("it starts");
    let messages = stderr(&output);
    assert_eq!(output.status.code(), Some(code), "{messages}{}", stdout(&output));
    let messages: String = messages.split_inclusive('\n').filter(|line| !line.contains(" seeds/s")).collect();
    messages + &stdout(&output)
}

/// The property and the number of runs of each failure heading.
fn headings(text: &str) -> Vec<(&str, u32)> {
    text.lines()
        .filter_map(|line| {
            let (property, runs) = line.strip_prefix("FAIL ")?.split_once(" (")?.1.split_once("), ")?;
            Some((property.split(',').next()?, runs.split(' ').next()?.parse().ok()?))
        })
        .collect()
}

#[test]
fn a_passing_campaign_prints_three_lines_and_verbose_adds_counters() {
    let folder = temp_dir_with("output-passing", &[("calm.json", CALM_JSON)]);
    let header = "Testing built-in Raft on calm.json, seeds 1..20\nPASS calm  seeds 1..20\n";
    let footer = "PASSED built-in Raft: 20 runs passed, 0 failed\n";
    assert_eq!(fuzz(&folder, "calm.json --seeds 20", 0), [header, footer].concat());
    let verbose = fuzz(&folder, "calm.json --seeds 20 -v", 0);
    assert!(verbose.starts_with(header) && verbose.ends_with(footer), "{verbose}");
    for counter in ["\n     3 nodes, ", "\nTotal:   20 runs, ", "\nMarkers: ", "\nNever reached: "] {
        assert!(verbose.contains(counter), "{counter}: {verbose}");
    }
}

#[test]
fn worst_failure_is_printed_last_and_verbose_shows_every_variant() {
    let args = "campaign/small --seeds 100 --bug truncates-matching --no-shrink";
    let concise = fuzz(&temp_dir("output-brief"), args, 1);
    // Liveness, then protocol invariants, then safety.
    let mut expected = vec![
        ("progress", 16),
        ("commit_durability", 9),
        ("monotonicity", 12),
        ("leader_completeness", 6),
        ("acknowledged_means_kept", 51),
    ];
    assert_eq!(headings(&concise), expected, "{concise}");
    assert!(concise.contains(", 9 runs\n  (1 more variant of this failure: see -v)\n"), "{concise}");
    let (others, worst) = concise.rsplit_once("\nFAIL ").unwrap();
    assert_eq!(others.matches("\n  whitewater why ").count(), 4, "{concise}");
    assert!(!others.contains("node  event\n") && worst.contains("node  event\n"), "{concise}");
    assert!(worst.contains(".json\n\nFAILED "), "only the result follows: {concise}");

    let folder = temp_dir("output-verbose");
    let verbose = fuzz(&folder, &format!("{args} -v"), 1);
    expected.splice(1..2, [("commit_durability", 1), ("commit_durability", 8)]);
    assert_eq!(headings(&verbose), expected, "{verbose}");
    assert_eq!(verbose.matches("node  event\n").count(), expected.len(), "{verbose}");
    for capsule in fs::read_dir(folder.join("reports/failures")).unwrap() {
        assert!(verbose.contains(capsule.unwrap().file_name().to_str().unwrap()), "{verbose}");
    }
}

#[test]
fn step_table_caption_says_if_the_run_is_original_shrunk_or_saved() {
    let folder = temp_dir("output-origin");
    for (extra, origin, last_step) in [
        (" --no-shrink", "Seed 152. Steps of the original run:", "327"),
        ("", "Seed 152, shrunk from 327 steps to 13. Steps of the shrunk run:", "13"),
        (" --no-shrink", "Seed 152. Steps of the saved capsule:", "13"),
    ] {
        let text = fuzz(&folder, &format!("campaign/small --seeds 152..152 --bug forgets-vote{extra}"), 1);
        assert!(text.contains(&format!("\n  {origin}\n  step ")), "{origin}: {text}");
        let last_row = text.lines().rfind(|line| line.contains("becomes leader")).unwrap();
        assert_eq!(last_row.split_whitespace().next(), Some(last_step), "{text}");
    }
}

#[test]
fn a_saved_capsule_is_shown_under_its_own_seed() {
    let folder = temp_dir("output-saved-seed");
    let fuzz =
        |seed: u64| fuzz(&folder, &format!("campaign/small --seed {seed} --bug forgets-vote --no-shrink"), 1);
    // Seed 326 fails sooner, so its capsule replaces that of seed 152, and then stays.
    for (seed, origin) in [(152, "Seed 152. "), (326, "Seed 326. "), (152, "Seed 326, saved earlier, ")] {
        let text = fuzz(seed);
        assert!(text.contains(&format!("\n  {origin}")), "{origin}: {text}");
    }
}
