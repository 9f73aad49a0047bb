//! `test` reads whatever it has recorded, also after an editor, a merge or another recording has touched the file.

use crate::common::cli_command;
use crate::component::{ComponentProject, assert_contains};
use serde_json::Value;
use std::fs;
use std::process::Stdio;

const BASELINE: &str = "whitewater-baseline.json";
const COMPARE: [&str; 5] = ["test", "-j1", "-k", "baseline-failover", "--no-shrink"];
const SLOW: [&str; 2] = ["--bug", "redirects-to-itself"];

fn project_with_baseline(name: &str) -> ComponentProject {
    let project = ComponentProject::new(name);
    project.write("whitewater.toml", "system = \"whitewater\"\n");
    project.run(&[&COMPARE[..], &["--record-baseline"]].concat(), 0);
    project
}

/// Also returns a regression of the bug `votes-twice`.
fn project_with_regression(name: &str) -> (ComponentProject, String) {
    let project = project_with_baseline(name);
    let line = "test -j1 -k small --budget 300000 --bug votes-twice --no-shrink --fail-fast";
    project.run(&Vec::from_iter(line.split(' ')), 1);
    let regression = project.regressions().remove(0);
    (project, regression)
}

#[test]
fn concurrent_recordings_are_all_kept() {
    let project = ComponentProject::new("recorded-at-once");
    project.write("whitewater.toml", "system = \"whitewater\"\n");
    let names = ["baseline-failover", "baseline-calm-three", "baseline-slow-disk"];
    let children = names.map(|name| {
        let mut command = cli_command(&["test", "-j1", "--record-baseline", "-k", name]);
        command.current_dir(project.path()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap()
    });
    for mut child in children {
        assert!(child.wait().unwrap().success());
    }
    for name in names {
        assert_contains(&project.read(BASELINE), name);
    }
}

#[test]
fn baseline_and_project_file_may_be_larger_than_a_scenario() {
    let project = project_with_baseline("recorded-large");
    let mut file: Value = serde_json::from_str(&project.read(BASELINE)).unwrap();
    let baseline = file["systems"]["whitewater"].clone();
    for number in 0..2_000 {
        file["systems"][format!("other-{number}")] = baseline.clone();
    }
    project.write(BASELINE, &file.to_string());
    project.write("whitewater.toml", &format!("system = \"whitewater\"\n{}", "# a reason\n".repeat(100_000)));
    assert!(project.read(BASELINE).len() > 1 << 20);
    project.run(&[&COMPARE[..], &SLOW].concat(), 3);
}

#[test]
fn conflicts_and_duplicate_keys_are_named() {
    let (project, regression) = project_with_regression("recorded-conflict");
    for (file, key) in [
        ("whitewater.toml", "system"),
        (BASELINE, "version"),
        (BASELINE, "failover_time_p50"),
        (regression.as_str(), "nodes"),
    ] {
        let text = project.read(file);
        let line = text.lines().find(|line| line.trim_start_matches([' ', '"']).starts_with(key)).unwrap();
        for (merged, cause) in [
            (format!("<<<<<<< HEAD\n{line}\n=======\n{line}\n>>>>>>> other"), "merge conflict"),
            (format!("{line}\n{line}"), key),
        ] {
            project.write(file, &text.replacen(line, &merged, 1));
            for args in [&COMPARE[..], &["check"]] {
                let (exit, output) = project.try_run(args);
                assert!([2, 3].contains(&exit), "{file}, {args:?}: {exit}\n{output}");
                assert_contains(&output, cause);
                assert_contains(&output, file.rsplit('/').next().unwrap());
            }
        }
        project.write(file, &text);
    }
}

#[test]
fn encoding_and_line_ends_change_no_result() {
    let (project, regression) = project_with_regression("recorded-encodings");
    let texts = ["whitewater.toml", BASELINE, &regression].map(|file| (file, project.read(file)));
    let encodings: [fn(&str) -> Vec<u8>; 2] =
        [|text| text.into(), |text| text.encode_utf16().flat_map(u16::to_le_bytes).collect()];
    for encode in encodings {
        for (file, text) in &texts {
            let saved = format!("\u{feff}{}", text.replace('\n', "\r\n"));
            fs::write(project.path().join(file), encode(&saved)).unwrap();
        }
        project.run(&["check"], 0);
        project.run(&COMPARE, 0);
        project.run(&[&COMPARE[..], &SLOW].concat(), 3);
        project.run(&["test", "-j1", "--regressions", "--bug", "votes-twice"], 1);
    }
}
