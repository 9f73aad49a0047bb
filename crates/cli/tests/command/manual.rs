//! Tests of `whitewater manual`: finding, rendering and paging its pages.

use crate::common::{cli_command, stderr, stdout, unwrapped, whitewater};
use anstream::adapter::strip_str;

const RELEASED_NAMES: &str = "capacity ci debugging deployments getting-started limits log-stores \
    measure-and-compare other-languages scenarios state-machines testing-your-raft your-repository \
    Dockerfile github-actions kubernetes slurm asyncio dragonboat goroutines hashicorp-raft java-machines \
    mit-6.5840 net-rpc python-tutorial wrapping-a-library README adapters architecture compatibility \
    debugger explore fault-model formats glossary histories libraries liveness machine-checks operators \
    options playground project-file properties regressions results scenario-reference scenario-semantics \
    store-checks test variations waivers";

fn manual(args: &[&str]) -> String {
    let output = cli_command(&["manual"]).args(args).env("COLUMNS", "80").output().unwrap();
    assert!(output.status.success(), "{args:?}: {}", stderr(&output));
    stdout(&output)
}

fn rendered(name: &str) -> String {
    strip_str(&manual(&[name, "--color", "always"])).to_string()
}

fn listed_names(list: &str) -> Vec<&str> {
    list.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next()).collect()
}

#[test]
fn list_starts_with_the_eight_guides_in_order() {
    assert_eq!(
        listed_names(manual(&[]).split("\n\n").nth(1).unwrap()).join(" "),
        "getting-started scenarios measure-and-compare ci debugging testing-your-raft state-machines limits"
    );
}

#[test]
fn page_is_found_by_a_released_name_or_a_link() {
    for name in RELEASED_NAMES.split(' ') {
        assert!(!manual(&[name]).is_empty(), "{name}");
    }
    assert!(manual(&["../limits.md#a"]).starts_with("# The model and its limits"));
    assert_eq!(manual(&["../../clients/protocol.md"]), manual(&["protocol"]));
    assert_ne!(manual(&["../../../reports/capacity.md"]), manual(&["capacity"]));
    for name in ["nothing", "", "crates/cli"] {
        let output = whitewater(&["manual", name]);
        assert_eq!(output.status.code(), Some(2));
        assert!(stderr(&output).contains(&format!("no page `{name}`")));
    }
}

#[test]
fn every_rendered_page_fits_the_width_and_keeps_its_words_and_code() {
    for name in listed_names(&manual(&[])) {
        let (source, text) = (manual(&[name]), rendered(name));
        for line in text.lines().filter(|line| line.chars().count() > 80) {
            assert!(source.contains(line) || !line.trim().contains(' '), "{name}: {line}");
        }
        let words = source.lines().filter(|line| !line.starts_with("<!--")).flat_map(str::split_whitespace);
        for word in words.filter(|word| word.chars().all(|c| c.is_alphabetic() || c == '-')) {
            assert!(text.contains(word), "{name}: {word}");
        }
        for block in source.split("\n```").skip(1).step_by(2) {
            assert!(text.contains(block.split_once('\n').unwrap().1), "{name}: {block}");
        }
    }
}

#[test]
fn rendering_replaces_markup_and_leaves_templates_alone() {
    let text = unwrapped(&rendered("getting-started"));
    assert!(text.starts_with("Getting started =====") && text.contains("[manual scenarios]"), "{text}");
    assert!(!["```", "](", "|---|"].iter().any(|markup| text.contains(markup)), "{text}");
    assert_eq!(rendered("slurm"), manual(&["slurm"]));
}

#[cfg(target_os = "linux")]
#[test]
fn terminal_gets_the_pager_or_else_the_whole_page() {
    if crate::tools::skips_without(&["script"]) {
        return;
    }
    for (pager, start) in [
        ("sed 's/^/paged /'", "paged Getting"),
        ("", "Getting"),
        ("no-such-pager", "Getting"),
        ("false", "Getting"),
    ] {
        let output = std::process::Command::new("script")
            .args([
                "-qec",
                "stty rows 24 cols 80; \"$BINARY\" manual getting-started --color never",
                "/dev/null",
            ])
            .envs([("BINARY", env!("CARGO_BIN_EXE_whitewater")), ("PAGER", pager), ("TERM", "xterm")])
            .output()
            .expect("util-linux is installed");
        assert!(output.status.success() && stdout(&output).starts_with(start), "{pager}: {output:?}");
    }
}
