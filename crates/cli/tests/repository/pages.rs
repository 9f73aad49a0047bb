//! The pages that users read first are true: their commands run in an empty folder, in their order, and print what is shown.

use assert_cmd::Command;
use std::fs;
use std::path::{Path, PathBuf};

use crate::ROOT;

/// How many lines a reader sees before scrolling.
const SCREEN: usize = 60;

/// What stands for lines that are left out.
const LEFT_OUT: &str = "...";

/// A command as a page shows it.
#[derive(Debug, PartialEq)]
struct Shown {
    words: Vec<String>,
    exit: i32,
    /// What it prints; nothing when the page does not show it.
    output: Vec<String>,
}

/// The lines of fenced blocks marked `console` that begin with `$ whitewater`, each with the exit code that `# exit N`
/// behind it names, or 0, and with the lines below it.
fn commands(text: &str) -> Vec<Shown> {
    let mut commands: Vec<Shown> = Vec::new();
    for block in text.split("```console\n").skip(1) {
        let mut of_ours = false;
        for line in block.split("```").next().unwrap_or_default().lines() {
            if let Some(typed) = line.strip_prefix("$ ") {
                let Some(command) = typed.strip_prefix("whitewater ") else {
                    of_ours = false;
                    continue;
                };
                of_ours = true;
                let (command, exit) = command.split_once("# exit ").unwrap_or((command, "0"));
                let words = command.split_whitespace().map(str::to_owned).collect();
                let exit = exit.trim().parse().expect("an exit code is a number");
                commands.push(Shown { words, exit, output: Vec::new() });
            } else if of_ours {
                commands.last_mut().unwrap().output.push(line.to_owned());
            }
        }
    }
    commands
}

/// Returns true if the shown lines are those that were printed, `...` standing for any number of them.
fn fits(shown: &[String], printed: &[&str]) -> bool {
    match shown {
        [] => printed.is_empty(),
        [first, rest @ ..] if first.trim() == LEFT_OUT => {
            (0..=printed.len()).any(|left| fits(rest, &printed[left..]))
        }
        [first, rest @ ..] => printed.first() == Some(&first.as_str()) && fits(rest, &printed[1..]),
    }
}

fn page(name: &str) -> String {
    fs::read_to_string(format!("{ROOT}/{name}")).unwrap()
}

fn empty_folder(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).unwrap();
    folder
}

/// Runs the commands of a page in a folder of their own. How many there were.
fn follow(name: &str) -> usize {
    let folder = empty_folder(&name.replace('/', "-"));
    let commands = commands(&page(name));
    for Shown { words, exit, output } in &commands {
        let mut command = Command::new(env!("CARGO_BIN_EXE_whitewater"));
        let ended = command.current_dir(&folder).env_remove("GITHUB_ACTIONS").args(words).output().unwrap();
        let [printed, messages] = [&ended.stdout, &ended.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        assert_eq!(ended.status.code(), Some(*exit), "{name}: {words:?}: {messages}");
        let lines: Vec<&str> = printed.lines().collect();
        assert!(
            output.is_empty() || fits(output, &lines),
            "{name} shows other lines for {words:?}:\n{printed}"
        );
    }
    commands.len()
}

#[test]
fn the_readme_is_true() {
    assert!(follow("README.md") >= 5);
}

#[test]
fn the_page_of_the_command_is_true() {
    assert!(follow("crates/cli/README.md") >= 8);
}

/// The pages of the manual.
fn manual() -> Vec<String> {
    const FOLDER: &str = "crates/whitewater/docs";
    let files = fs::read_dir(Path::new(ROOT).join(FOLDER)).unwrap().flatten();
    files.map(|file| format!("{FOLDER}/{}", file.file_name().display())).collect()
}

#[test]
fn the_manual_is_true() {
    assert!(manual().iter().map(|name| follow(name)).sum::<usize>() >= 3);
}

#[test]
fn the_first_screen_leads_everywhere() {
    let text = page("README.md");
    let screen: Vec<&str> = text.lines().take(SCREEN).collect();
    for needed in [
        "make run",
        "make test",
        "cargo install --locked",
        "whitewater new",
        "--bug",
        "whitewater init",
        "crates/cli/README.md",
    ] {
        assert!(screen.iter().any(|line| line.contains(needed)), "{needed} is not on the first screen");
    }
}

#[test]
fn links_between_pages_lead_somewhere() {
    for name in [
        "README.md",
        "crates/README.md",
        "crates/cli/README.md",
        "crates/whitewater/README.md",
        "reports/README.md",
    ]
    .into_iter()
    .chain(manual().iter().map(String::as_str))
    {
        let text = page(name);
        let links = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
        for link in links.filter(|link| !link.contains("://") && !link.starts_with('#')) {
            let file = Path::new(ROOT).join(name).with_file_name(link.split('#').next().unwrap_or_default());
            assert!(file.exists(), "{name}: {link}");
        }
    }
}

#[test]
fn the_scenario_of_the_guide_is_one_and_holds() {
    let text = page("scenarios/README.md");
    let scenario = text.split("```json").nth(1).and_then(|rest| rest.split("```").next()).unwrap();
    let file = empty_folder("guide").join("two-crashes.json");
    fs::write(&file, scenario).unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_whitewater")).arg("run").arg(&file).output().unwrap();
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn commands_are_found_with_their_exit_codes_and_what_they_print() {
    let text =
        "$ whitewater no\n```console\n$ cargo x\nno\n$ whitewater run a   # exit 3\n  one\n  ...\n```\n";
    let words = ["run", "a"].map(str::to_owned).to_vec();
    let output = ["  one", "  ..."].map(str::to_owned).to_vec();
    assert_eq!(commands(text), [Shown { words, exit: 3, output: output.clone() }]);
    assert!(
        fits(&output, &["  one", "two"]) && fits(&output, &["  one"]) && !fits(&output, &["two", "  one"])
    );
}
