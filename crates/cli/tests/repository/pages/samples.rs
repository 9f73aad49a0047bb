//! Sample commands in the README and the manual.
//!
//! Commands in `console` blocks run in order, in one empty folder per page. Commands in `sh` blocks are slow
//! or need other tools, so only their subcommands and option names are checked.

use super::{code_blocks, empty_folder, manual_pages, read_page, whitewater};

struct Sample<'a> {
    arguments: &'a str,
    /// From a trailing `# exit N`, or 0.
    exit: i32,
    /// The expected standard output. It is not compared if the page shows none.
    output: Vec<&'a str>,
}

/// The `$ whitewater` commands in `console` blocks.
fn samples(text: &str) -> Vec<Sample<'_>> {
    let commands = code_blocks(text, "console").into_iter().flat_map(|block| block.split("\n$ "));
    let samples = commands.filter_map(|command| {
        let mut lines = command.trim_start_matches("$ ").strip_prefix("whitewater ")?.trim_end().lines();
        let command_line = lines.next()?;
        let (arguments, exit) = command_line.split_once("# exit ").unwrap_or((command_line, "0"));
        Some(Sample {
            arguments: arguments.trim(),
            exit: exit.trim().parse().unwrap(),
            output: lines.collect(),
        })
    });
    samples.collect()
}

/// Compares output line by line. A line of `...` matches any number of lines.
fn output_matches(expected: &[&str], printed: &[&str]) -> bool {
    match expected {
        [] => printed.is_empty(),
        [first, rest @ ..] if first.trim() == "..." => {
            (0..=printed.len()).any(|skipped| output_matches(rest, &printed[skipped..]))
        }
        [first, rest @ ..] => printed.first() == Some(first) && output_matches(rest, &printed[1..]),
    }
}

/// Runs a page's samples, and describes each mismatch with the actual output.
fn mismatches(name: &str, text: &str) -> Vec<String> {
    let folder = empty_folder(name);
    let mut mismatches = Vec::new();
    for Sample { arguments, exit, output } in samples(text) {
        let actual = whitewater(&folder, arguments);
        let [stdout, stderr] = [&actual.stdout, &actual.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        // A campaign prints a banner on stderr, and a page may show that line too.
        let announcement = stderr.lines().next().filter(|line| output.first() == Some(line));
        let printed: Vec<&str> = announcement.into_iter().chain(stdout.lines()).collect();
        if actual.status.code() != Some(exit) || !(output.is_empty() || output_matches(&output, &printed)) {
            mismatches.push(format!(
                "{name}: whitewater {arguments}\n--- expected (exit status: {exit})\n{}\n\
                 --- actual ({})\n{stdout}--- stderr\n{stderr}",
                output.join("\n"),
                actual.status,
            ));
        }
    }
    mismatches
}

/// The commands in `sh` blocks that use a subcommand or long option that `--help` does not list.
fn unknown_usage(name: &str, text: &str) -> Vec<String> {
    let folder = empty_folder(&format!("{name}-help"));
    let is_known = |arguments: &str| {
        let words = shlex::split(arguments).unwrap();
        let output = whitewater(&folder, &format!("{} --help", words[0]));
        let help = String::from_utf8_lossy(&output.stdout);
        let mut options = words.iter().filter(|word| word.starts_with("--"));
        output.status.success() && options.all(|option| help.split_whitespace().any(|word| word == option))
    };
    let script = code_blocks(text, "sh").concat().replace("\\\n", " ");
    let commands = script.lines().filter_map(|line| line.strip_prefix("whitewater "));
    let unknown = commands.filter(|arguments| !is_known(arguments));
    unknown.map(|arguments| format!("{name}: unknown command or option: whitewater {arguments}")).collect()
}

#[test]
fn every_sample_command_prints_its_documented_output() {
    let (mut count, mut problems) = (0, Vec::new());
    for name in manual_pages().chain(["README.md".to_owned()]) {
        let text = read_page(&name);
        count += samples(&text).len();
        problems.extend(mismatches(&name, &text));
        problems.extend(unknown_usage(&name, &text));
    }
    assert!(problems.is_empty(), "{} samples are wrong:\n\n{}", problems.len(), problems.join("\n"));
    assert!(count >= 30, "only {count} samples were found");
}

#[test]
fn all_mismatches_are_reported_with_the_actual_output() {
    let text = "$ whitewater prose\n```console\n$ whitewater --version\nstale\n$ cargo test\nignored\n\
                $ whitewater run 'no such'  # exit 2\n$ whitewater -V  # exit 3\n```\n";
    let problems = mismatches("stale", text);
    assert_eq!(problems.len(), 2, "{problems:?}");
    assert!(problems.iter().all(|text| text.contains(env!("CARGO_PKG_VERSION"))), "{problems:?}");
}

#[test]
fn unknown_commands_and_options_are_detected() {
    let text = "```sh\nwhitewater fuzz a --for 8h\nwhitewater fuzz a \\\n--during 8h\nwhitewater fizz\n```\n";
    let problems = unknown_usage("usage", text);
    assert!(
        problems.len() == 2 && problems[0].contains("--during") && problems[1].contains("fizz"),
        "{problems:?}"
    );
}

#[test]
fn an_ellipsis_matches_any_number_of_lines() {
    let expected = ["one", "  ..."];
    assert!(output_matches(&expected, &["one"]) && output_matches(&expected, &["one", "two", "three"]));
    assert!(!output_matches(&expected, &["two", "one"]) && !output_matches(&["one"], &["one", "two"]));
}
