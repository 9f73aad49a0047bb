//! Waivers from the project file, the command line and a program's `hello`.

use super::{after, exits, has, whitewater};
use crate::common::{CALM, folder, folder_with};
use std::fs;
use whitewater_check::exemptions::{Exemptions, Source, Waiver};
use whitewater_check::property::Property;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_systems::SYSTEMS;

const FORGETS: &str = "campaign/small --bug forgets-vote";

#[test]
fn the_suggested_waiver_is_accepted_and_does_not_outlive_its_command() {
    let folder = folder("waiver-suggested");
    let line = format!("run {FORGETS} --seeds 3 -q");
    let failed = exits(1, &folder, &line);
    let waived = format!("{line} {} -o", after(&failed, "  If by design: "));
    for (line, code) in [(waived, 0), (format!("{line} -o"), 1)] {
        assert_eq!(whitewater(&Vec::from_iter(line.split(' ')), &[&folder.join("out")]), code);
    }
    has(&exits(2, &folder, &format!("{line} --waive log_maching")), "did you mean `log_matching`?");
    has(&exits(2, &folder, &format!("{line} --waive panicked")), "cannot be waived");
}

#[test]
fn every_format_shows_source_and_reason_and_shards_must_agree() {
    let file =
        "system = 'whitewater'\n[[waiver]]\nproperty = 'persist_before_send'\nreason = 'battery backed'";
    let folder = folder_with("waiver-formats", &[("whitewater.toml", file), ("calm.json", CALM)]);
    let shard = |n: u8, more: &str| {
        exits(
            0,
            &folder,
            &format!(
                "fuzz calm.json --bug forgets-vote --no-shrink --seeds 2 --shard {n}/2 \
                 --report-dir shards/{n} {more}"
            ),
        )
    };
    let mut texts = vec![shard(1, ""), shard(2, "--format github")];
    texts.extend(
        ["merge shards --no-project", "report reports/latest -o -"].map(|line| exits(0, &folder, line)),
    );
    let read = |name| fs::read_to_string(folder.join("reports/latest").join(name)).unwrap();
    texts.extend(["summary.json", "summary.md", "junit.xml"].map(read));
    for text in texts {
        has(
            &text.replace('\\', ""),
            "(waived by whitewater.toml): persist_before_send; reason: battery backed",
        );
    }
    shard(2, "--waive terms_go_up");
    has(&exits(2, &folder, "merge shards"), "the waivers differ");
}

#[test]
fn a_run_continues_past_a_waived_safety_property_and_reproduces() {
    let folder = folder("waiver-harm");
    let run = "campaign/small --bug skips-previous-check --seed 18";
    has(after(&exits(1, &folder, &format!("run {run}")), "FAIL "), "(log_matching");
    for command in ["run", "fuzz --no-shrink", "why", "shrink --budget 2000 -o small.json"] {
        let text = exits(
            i32::from(!command.starts_with("shrink")),
            &folder,
            &format!("{command} {run} --waive log_matching"),
        );
        has(&text, "SAFETY PROPERTY NOT CHECKED (waived by the command line): log_matching");
        let again = exits(1, &folder, after(&text, "  whitewater "));
        has(&again, "(acknowledged_means_kept");
        has(&again, "SAFETY PROPERTY NOT CHECKED");
    }
}

/// Waives one violation after the other, so the remaining checkers see logs that have long diverged.
#[test]
fn the_other_checkers_follow_the_harm_to_the_client() {
    let text = fs::read_to_string(super::small()).unwrap();
    let scenario = Scenario::parse("small.json", &text).unwrap();
    let (mut runner, mut all) = ((SYSTEMS[0].runner)(), Vec::new());
    for (bug, seed) in ["skips-previous-check", "half-is-a-majority-of-copies"]
        .into_iter()
        .flat_map(|bug| (1..=6).map(move |seed| (bug, seed)))
    {
        let (mut plan, mut waivers, mut time) = (scenario.plan(seed), Vec::new(), 0);
        plan.system.bug = Some(bug.to_owned());
        runner.exempt(&Exemptions::default());
        while let Some(violation) = runner.run(plan.clone(), &Settings::default()).unwrap().violation
            && let Ok(waiver) = Waiver::new(violation.property.name(), "", Source::CommandLine)
        {
            assert!(violation.at.time >= time && !waivers.contains(&waiver), "{bug}, seed {seed}");
            time = violation.at.time;
            all.push(violation.property);
            waivers.push(waiver);
            runner.exempt(&Exemptions::new(waivers.clone(), []));
        }
    }
    for harm in [Property::StateMachineSafety, Property::AcknowledgedMeansKept, Property::Linearizability] {
        assert!(all.contains(&harm), "{harm} is not in {all:?}");
    }
}

#[test]
fn explore_applies_waivers() {
    let folder = folder("waiver-explore");
    let line = "explore --bug votes-twice --requests 0 --crashes 0 --steps 6";
    has(&exits(1, &folder, line), "election_safety");
    has(&exits(0, &folder, &format!("{line} --waive election_safety")), "NOT CHECKED");
}

#[cfg(unix)]
#[test]
fn a_program_can_waive_an_invariant_but_not_safety() {
    let program = r#"while read -r line; do case "$line" in
        '{"hello"'*) echo '{"name":"a","waives":{"'$1'":"by design"}}' ;;
        '{"start"'*) echo '{"state":{"role":"follower","term":0,"commit_index":5,"last_applied":0}}' ;;
        *) echo '{}' ;; esac; done"#;
    let scenario = r#"{"version":1, "name":"a", "about":"A.", "nodes":3, "run_for":"1s", "settle":false}"#;
    let folder = folder_with("waiver-hello", &[("a.sh", program), ("a.json", scenario)]);
    let run =
        |code, property: &str| exits(code, &folder, &format!("run a.json --program 'sh a.sh {property}'"));
    has(&run(1, "log_order"), "--waive monotonicity");
    has(&run(0, "monotonicity"), "the system): monotonicity; reason: by design");
    has(&run(2, "election_safety"), "can waive only protocol invariants");
}
