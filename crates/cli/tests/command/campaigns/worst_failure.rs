//! A failing campaign ends with its worst failure, which `why`, `replay` and `report` take by default.

use crate::common::{cli_command, stdout};
use crate::component::{ComponentProject, assert_contains};
use std::fs;

const FAILING_TEST: [&str; 8] =
    ["test", "--bug", "forgets-vote", "-k", "small", "--budget", "300000", "--no-shrink"];

fn project(name: &str) -> ComponentProject {
    let project = ComponentProject::new(&format!("worst-{name}"));
    project.write("whitewater.toml", "system = 'whitewater'");
    project
}

/// The file in the last command of a campaign's output.
fn last_capsule(text: &str) -> &str {
    text.lines().rev().find_map(|line| line.strip_prefix("  whitewater replay ")).unwrap()
}

#[test]
#[ignore = "slow"]
fn commands_without_an_argument_take_the_failure_that_was_printed_last() {
    let project = project("default");
    // The most frequent failure of this campaign is not the worst one.
    let text = project
        .run(&["fuzz", "campaign/small", "--seeds", "324..329", "--bug", "forgets-vote", "--no-shrink"], 1);
    let capsule = last_capsule(&text);
    assert!(capsule.contains("election-safety") && text.contains("persist_before_send"), "{text}");
    for command in ["why", "replay"] {
        let expected = project.run(&[command, capsule], 1);
        assert_eq!(
            project.run(&[command], 1),
            format!("The latest campaign's worst failure: {capsule}\n{expected}")
        );
        assert_contains(&project.run(&[command, "reports"], 1), capsule);
    }
    assert_contains(&project.try_run(&["report"]).1, "wrote election-safety-");

    // The report folder is beside the project file.
    fs::create_dir(project.path().join("src")).unwrap();
    let output = cli_command(&["why"]).current_dir(project.path().join("src")).output().unwrap();
    assert_contains(&stdout(&output), "FAIL two leaders in one term");
    // A CI artefact has only the folder `latest`.
    fs::remove_dir_all(project.path().join("reports/failures")).unwrap();
    assert_contains(&project.run(&["why"], 1), "reports/latest/failures/election-safety-");
}

#[test]
#[ignore = "slow"]
fn commands_without_an_argument_say_why_there_is_no_failure() {
    let project = project("none");
    assert_contains(&project.run(&["why"], 2), "no campaign has left its report in the folder `reports`");
    project.run(&["fuzz", "campaign/small", "--seeds", "1", "--bug", "forgets-vote", "--no-shrink"], 1);
    assert_contains(&project.run(&["why", "--seed", "3"], 2), "need a scenario");
    // The capsule of the earlier campaign is still there.
    project.run(&["fuzz", "campaign/small", "--seeds", "1"], 0);
    assert_contains(&project.run(&["replay"], 2), "the latest campaign in reports has no failure");
    assert_contains(&project.run(&["report"], 0), "wrote reports.html");
    // A command that stops during startup marks the report as interrupted, as a killed one does.
    project.run(&["fuzz", "no-such-scenario"], 2);
    assert_contains(&project.run(&["why"], 2), "the latest campaign did not finish");
    project.write("reports/latest/summary.json", "{");
    assert_contains(&project.run(&["why"], 2), "reports/latest/summary.json: not a report");
}

#[test]
#[ignore = "slow"]
fn failing_test_ends_with_the_failure_and_keeps_its_notes_above_it() {
    let project = project("ending");
    let text = project.run(&[&FAILING_TEST[..], &["--waive", "terms_go_up"]].concat(), 1);
    let last_paragraphs = Vec::from_iter(text.rsplit("\n\n").take(3));
    assert!(last_paragraphs[0].starts_with("FAILED "), "{text}");
    assert!(last_paragraphs[1].starts_with("To accept these failures"), "{text}");
    assert!(last_paragraphs[2].lines().last().unwrap().starts_with("  whitewater replay "), "{text}");
    assert!(text.find("\nnote: ").unwrap() < text.find("\nFAIL ").unwrap(), "{text}");
    assert!(!text.contains("tested: "), "{text}");
    assert_contains(&project.run(&[&FAILING_TEST[..], &["-v"]].concat(), 1), "\nnot tested: ");
}

#[test]
#[ignore = "slow"]
fn failure_has_the_same_name_in_every_output() {
    let (project, name) = (project("name"), "message sent before state was persisted (persist_before_send");
    let text = project.run(&FAILING_TEST, 1);
    assert_contains(&text, &format!("FAIL {name}"));
    assert!(text.lines().all(|line| !line.contains(".json") || line.starts_with("  whitewater ")), "{text}");
    for file in ["junit.xml", "summary.md"] {
        assert_contains(&project.read(&format!("reports/latest/{file}")).replace('\\', ""), name);
    }
    let text = project.run(&["test", "--regressions", "--bug", "forgets-vote"], 1);
    assert_contains(&text, &format!("FAIL {name}), regression "));
    let explanation = project.run(&["why"], 1);
    assert_contains(&explanation, &format!("FAIL {name}"));
    assert_contains(&explanation, last_capsule(&text));
}
