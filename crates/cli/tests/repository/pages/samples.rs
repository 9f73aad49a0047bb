//! Sample commands in the README and the manual.
//!
//! Commands in `console` blocks run in order, in one empty folder per page. Commands in `sh` blocks are slow
//! or need other tools, so only their subcommands and option names are checked.

use super::{code_blocks, empty_folder, manual_pages, read_page, run_whitewater};
use std::fs;

const README_SCENARIO: &str = "scenarios/partition/leader-in-minority.json";

struct SampleCommand<'a> {
    arguments: &'a str,
    /// The expected exit code, given by a trailing `# exit N` on the command line. Defaults to 0.
    exit_code: i32,
    /// The expected lines of standard output. If the page shows no output, the output is not checked.
    expected_output: Vec<&'a str>,
}

/// Parses the `$ whitewater` commands in a page's `console` blocks, each with its expected exit code
/// and output.
fn parse_samples(text: &str) -> Vec<SampleCommand<'_>> {
    let commands = code_blocks(text, "console").into_iter().flat_map(|block| block.split("\n$ "));
    let samples = commands.filter_map(|command| {
        let mut lines = command.trim_start_matches("$ ").strip_prefix("whitewater ")?.trim_end().lines();
        let command_line = lines.next()?;
        let (arguments, exit_code) = command_line.split_once("# exit ").unwrap_or((command_line, "0"));
        Some(SampleCommand {
            arguments: arguments.trim(),
            exit_code: exit_code.trim().parse().unwrap(),
            expected_output: lines.collect(),
        })
    });
    samples.collect()
}

/// Returns true if the `printed` lines equal the `expected` lines. An expected line of `...` matches
/// any number of printed lines.
fn output_matches(expected: &[&str], printed: &[&str]) -> bool {
    match expected {
        [] => printed.is_empty(),
        [first, rest @ ..] if first.trim() == "..." => {
            (0..=printed.len()).any(|skipped_lines| output_matches(rest, &printed[skipped_lines..]))
        }
        [first, rest @ ..] => printed.first() == Some(first) && output_matches(rest, &printed[1..]),
    }
}

/// Runs the sample commands on a documentation page. Returns a message for each command whose exit
/// code or output differs from what the page shows.
fn sample_mismatches(page_name: &str, text: &str) -> Vec<String> {
    let folder = empty_folder(page_name);
    // The README's commands run in a checkout.
    if page_name == "README.md" {
        fs::create_dir_all(folder.join(README_SCENARIO).parent().unwrap()).unwrap();
        fs::write(folder.join(README_SCENARIO), read_page(README_SCENARIO)).unwrap();
    }
    let mut mismatches = Vec::new();
    for SampleCommand { arguments, exit_code, expected_output } in parse_samples(text) {
        let actual = run_whitewater(&folder, arguments);
        let [stdout, stderr] = [&actual.stdout, &actual.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        // A fuzzing command prints a "Testing ..." line on stderr, which a page may show as its first line.
        let banner = stderr.lines().next().filter(|line| expected_output.first() == Some(line));
        let printed: Vec<&str> = banner.into_iter().chain(stdout.lines()).collect();
        if actual.status.code() != Some(exit_code)
            || !(expected_output.is_empty() || output_matches(&expected_output, &printed))
        {
            mismatches.push(format!(
                "{page_name}: whitewater {arguments}\n--- expected (exit status: {exit_code})\n{}\n\
                 --- actual ({})\n{stdout}--- stderr\n{stderr}",
                expected_output.join("\n"),
                actual.status,
            ));
        }
    }
    mismatches
}

/// The commands in `sh` blocks that use a subcommand or long option that `--help` does not list.
fn commands_not_in_help(page_name: &str, text: &str) -> Vec<String> {
    let folder = empty_folder(&format!("{page_name}-help"));
    let is_listed_in_help = |arguments: &str| {
        let words = shlex::split(arguments).unwrap();
        let output = run_whitewater(&folder, &format!("{} --help", words[0]));
        let help = String::from_utf8_lossy(&output.stdout);
        let mut options = words.iter().filter(|word| word.starts_with("--"));
        output.status.success() && options.all(|option| help.split_whitespace().any(|word| word == option))
    };
    let script = code_blocks(text, "sh").concat().replace("\\\n", " ");
    let commands = script.lines().filter_map(|line| line.strip_prefix("whitewater "));
    let unknown_commands = commands.filter(|arguments| !is_listed_in_help(arguments));
    unknown_commands
        .map(|arguments| format!("{page_name}: unknown command or option: whitewater {arguments}"))
        .collect()
}

#[test]
fn every_sample_command_prints_its_documented_output() {
    let (mut sample_count, mut problems) = (0, Vec::new());
    for page_name in manual_pages().chain(["README.md".to_owned()]) {
        let text = read_page(&page_name);
        sample_count += parse_samples(&text).len();
        problems.extend(sample_mismatches(&page_name, &text));
        problems.extend(commands_not_in_help(&page_name, &text));
    }
    assert!(problems.is_empty(), "{} samples are wrong:\n\n{}", problems.len(), problems.join("\n"));
    assert!(sample_count >= 30, "only {sample_count} samples were found");
}

#[test]
fn every_outdated_documentation_sample_is_reported_with_its_actual_output() {
    let text = "$ whitewater prose\n```console\n$ whitewater --version\nstale\n$ cargo test\nignored\n\
                $ whitewater run 'no such'  # exit 2\n$ whitewater -V  # exit 3\n```\n";
    let problems = sample_mismatches("stale", text);
    assert_eq!(problems.len(), 2, "{problems:?}");
    assert!(problems.iter().all(|text| text.contains(env!("CARGO_PKG_VERSION"))), "{problems:?}");
}

#[test]
fn unknown_subcommands_and_options_in_documentation_are_detected() {
    let text = "```sh\nwhitewater fuzz a --for 8h\nwhitewater fuzz a \\\n--during 8h\nwhitewater fizz\n```\n";
    let problems = commands_not_in_help("usage", text);
    assert!(
        problems.len() == 2 && problems[0].contains("--during") && problems[1].contains("fizz"),
        "{problems:?}"
    );
}

#[test]
fn ellipsis_in_documented_output_matches_any_number_of_lines() {
    let expected = ["one", "  ..."];
    assert!(output_matches(&expected, &["one"]) && output_matches(&expected, &["one", "two", "three"]));
    assert!(!output_matches(&expected, &["two", "one"]) && !output_matches(&["one"], &["one", "two"]));
}

#[test]
fn readme_shows_the_scenario_file_that_it_runs() {
    let file = read_page(README_SCENARIO);
    let without_schema =
        String::from_iter(file.split_inclusive('\n').filter(|line| !line.contains("$schema")));
    assert_eq!(code_blocks(&read_page("README.md"), "json")[0], without_schema);
}
