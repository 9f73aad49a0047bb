//! The oracles. They read only what the commands print, and know no rule by which a run fails.

use super::case::{Case, Output};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The kind of a disagreement, and its details.
type Check = Result<(), (String, String)>;

pub(super) const ALL: [fn(&Case) -> Check; 7] = [
    varied_value_means_what_the_field_does,
    commands_agree_on_a_seed,
    flags_agree,
    commands_agree_on_variants,
    campaigns_agree,
    order_of_expectations_is_irrelevant,
    expectation_hides_no_failure,
];

fn varied_value_means_what_the_field_does(case: &Case) -> Check {
    let fields =
        ["timeline", "chaos", "clients", "expect"].into_iter().filter(|field| case.file[field].is_array());
    let Some(field) = fields.cycle().nth(case.seed as usize % 4) else { return Ok(()) };
    let value = case.file[field].to_string();
    let mut file = case.file.clone();
    file["variants"] = json!({ "a": { field: case.file[field] }, "b": { field: [] } });
    case.write("v.json", &file);
    case.write("w.json", &case.file);
    let run =
        |arguments: &str| case.whitewater(&format!("run --seed {} --format json {arguments}", case.seed));
    let in_file = run("v.json");
    let varied = run(&format!("w.json --vary '{field}={value},[]'"));
    let runs = |output: &Output| {
        (output.exit, Vec::from_iter(items(&output.json()["scenarios"]).map(|run| run["digest"].clone())))
    };
    require_equal!(runs(&varied), runs(&in_file), "--vary differs from a variant");
    Ok(())
}

/// The exit code, the counts of runs, and what was not checked.
fn conclusion(output: &Output) -> (i32, Value, Value) {
    let result = &output.json()["result"];
    (output.exit, result["runs"].clone(), result["notes"].clone())
}

/// The exit code without the undecided items, which only a command that gates has.
fn exit_of_runs(output: &Output) -> i32 {
    let is_incomplete = output.stdout.lines().any(|line| line.starts_with("INCOMPLETE "))
        || output.json()["result"]["status"] == "incomplete";
    match is_incomplete {
        // A random option has made the system refuse the seed.
        true if output.stdout.contains("every scenario was skipped") => 4,
        true => 0,
        false => output.exit,
    }
}

/// Commands for one seed agree on the run, and on all else unless one of them has an undecided item.
fn conclusions(a: &Output, b: &Output) -> [(i32, Value, Value); 2] {
    let has_undecided_item =
        |output: &Output| items(&output.json()["result"]["items"]).any(|item| item["verdict"] == "undecided");
    let compares_notes = !has_undecided_item(a) && !has_undecided_item(b);
    [a, b].map(|output| {
        let (_, runs, notes) = conclusion(output);
        (exit_of_runs(output), runs, if compares_notes { notes } else { Value::Null })
    })
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// In how many runs each property was violated and each expectation was missed. Zero means that all runs together miss it.
fn failures(output: &Output) -> BTreeMap<String, u64> {
    let scenario = &output.json()["scenarios"][0];
    let violations =
        items(&scenario["found"]).map(|found| (found["property"].to_string(), found["runs"].as_u64()));
    let misses = items(&scenario["expectations"]).filter(|expectation| expectation["held"] == false);
    let misses = misses.map(|miss| {
        (miss["what"].to_string(), miss["unmet"].as_u64().filter(|_| miss["over_seeds"] == false))
    });
    violations.chain(misses).map(|(name, runs)| (name, runs.unwrap_or(0))).collect()
}

/// The expectations that the notes name.
fn unchecked(notes: &Value) -> BTreeSet<String> {
    let notes = items(notes).filter_map(Value::as_str).filter(|note| !note.starts_with("recovery"));
    notes.flat_map(|note| note.split('`').skip(1).step_by(2)).map(str::to_owned).collect()
}

fn commands_agree_on_a_seed(case: &Case) -> Check {
    let with_seed = |command: &str| case.whitewater(&format!("{command} a.json --seed {}", case.seed));
    let run = with_seed("run --format json");
    let json = run.json();
    let run_exit = exit_of_runs(&run);
    let is_failure = matches!(run_exit, 1 | 3);
    let standing = &json["scenarios"][0]["standing"];
    require_equal!(json["result"]["runs"]["failed"] == 1, is_failure, "the failed seed is not counted");
    let replay = with_seed("replay --format json");
    require_equal!(replay.exit, run_exit, "`replay` differs");
    let [of_replay, of_run] = conclusions(&replay, &run);
    require_equal!(of_replay, of_run, "`replay` differs");
    let fuzz = with_seed("fuzz --no-shrink --format json --report-dir one");
    require_equal!(fuzz.exit == 0 && run.exit != 0, false, "only `fuzz` passes");
    let [of_fuzz, of_run] = conclusions(&fuzz, &run);
    require_equal!(of_fuzz, of_run, "`fuzz` differs");
    require_equal!(with_seed("replay --exec quit").exit, run_exit, "the debugger differs");
    let why = with_seed("why --format json");
    require_equal!(why.exit, run_exit, "`why` differs");
    require_equal!(is_failure && why.json()["property"].is_null(), false, "`why` names no property");
    require_equal!(&with_seed("report -o -").page_header()["standing"], standing, "`report` differs");
    let export = with_seed("export ndjson").stdout;
    let verdict: Value = serde_json::from_str(export.lines().last().unwrap_or_default()).unwrap_or_default();
    require_equal!(&verdict["outcome"], standing, "`export` differs");
    let shrink = with_seed("shrink --budget 1000 -j 1 -o small.json");
    // A random option can make the system refuse this seed. Then nothing runs, and there is no report.
    if run.exit == 2 {
        require_equal!(shrink.exit, run.exit, "`shrink` differs");
        return Ok(());
    }
    // A run that passes with the violation that it expects can be shrunk too.
    let says_pass = shrink.stderr.contains("passes");
    require_equal!(says_pass, !is_failure && why.json()["property"].is_null(), "`shrink` differs");
    // `run` shortens a long list.
    let notes = &replay.json()["result"]["notes"];
    if !is_failure && !notes.to_string().contains("such as") {
        require_equal!(unchecked(&why.json()["notes"]), unchecked(notes), "`why` checks other things");
    }
    printed_commands_fail(case, &case.read("one/latest/junit.xml"))
}

/// A flag either means the same in every command that has it, or leaves the result alone.
fn flags_agree(case: &Case) -> Check {
    let output = |command: &str| case.whitewater(&format!("{command} a.json --seed {}", case.seed));
    let exit = |command: &str| output(command).exit;
    let plain_exit = exit("run");
    for flags in [
        "--trace short",
        "--trace full",
        "--twice",
        "--events events.ndjson",
        "--history history.ndjson",
        "-j 2",
    ] {
        require_equal!(
            (flags, exit(&format!("run {flags}"))),
            (flags, plain_exit),
            "a flag changes the result"
        );
    }
    require_equal!(exit("replay --judge"), exit_of_runs(&output("run --judge")), "`replay --judge` differs");
    let overrides = ["--set loss=0.2", "--bug votes-once-and-for-all", "--waive progress", "--system noraft"];
    for flags in ["", "--stop early", overrides[case.seed as usize % overrides.len()]] {
        let run_exit = exit_of_runs(&output(&format!("run {flags}")));
        // `run` skips a scenario that the system refuses, while the commands for one run call that an error.
        if !matches!(run_exit, 0 | 1 | 3) {
            continue;
        }
        let why = (!flags.starts_with("--stop")).then_some("why");
        for command in ["replay", "replay --pause-at 1", "replay --exec quit"].into_iter().chain(why) {
            let command = format!("{command} {flags}");
            require_equal!((&command, exit(&command)), (&command, run_exit), "a command differs with a flag");
        }
    }
    Ok(())
}

fn commands_agree_on_variants(case: &Case) -> Check {
    let mut file = case.file.clone();
    file["variants"] =
        json!({ "plain": {}, "silent": { "loss": 1 }, "brief": { "run_for": "1ms", "settle": false } });
    file["expect"] = items(&file["expect"]).cloned().chain([json!({ "leader_within": "1000s" })]).collect();
    if case.seed.is_multiple_of(2) {
        file["variants"].as_object_mut().expect("it was just set").remove("brief");
    }
    case.write("v.json", &file);
    let with_seed = |command: &str| case.whitewater(&format!("{command} v.json --seed {}", case.seed));
    let run_exit = exit_of_runs(&with_seed("run"));
    let Some(outcome) =
        [(0, "held"), (1, "violated"), (3, "unmet")].iter().find(|(exit, _)| *exit == run_exit)
    else {
        return Ok(());
    };
    for command in ["replay", "replay --pause-at 1", "replay --exec quit", "why"] {
        require_equal!(
            (command, with_seed(command).exit),
            (command, run_exit),
            "a command differs on variants"
        );
    }
    require_equal!(
        &with_seed("report -o -").page_header()["standing"],
        outcome.1,
        "`report` differs on variants"
    );
    let says_pass = with_seed("shrink --budget 1000 -j 1 -o variant.json").stderr.contains("passes");
    require_equal!(says_pass && run_exit != 0, false, "`shrink` differs on variants");
    Ok(())
}

fn campaigns_agree(case: &Case) -> Check {
    let fuzz = |options: &str| {
        case.whitewater(&format!("fuzz a.json {} --no-shrink --format json {options}", case.seeds))
    };
    let whole = fuzz("--report-dir whole");
    // A scenario that the system refuses has no report.
    if case.campaign.exit == 2 {
        require_equal!(whole.exit, 2, "`fuzz` differs on many seeds");
        return Ok(());
    }
    let summary =
        |output: &Output| (conclusion(output), output.json()["scenarios"][0]["expectations"].clone());
    require_equal!(summary(&whole), summary(&case.campaign), "`fuzz` differs on many seeds");
    let shard_exits =
        [1, 2].map(|shard| fuzz(&format!("--shard {shard}/2 --report-dir shards/{shard}")).exit);
    require_equal!(whole.exit == 0 && shard_exits != [0, 0], false, "only a shard fails");
    require_equal!(
        summary(&case.whitewater("merge shards --report-dir merged --format json")),
        summary(&whole),
        "`merge` differs"
    );
    let junit = case.read("whole/latest/junit.xml");
    require_equal!(
        &case.read("merged/latest/junit.xml").replace("merged/", "whole/"),
        &junit,
        "the merged JUnit report differs"
    );
    printed_commands_fail(case, &junit)?;
    let junit = case.whitewater(&format!("run a.json {} --format junit", case.seeds)).stdout;
    require_equal!(junit.contains("<failure"), whole.exit != 0, "JUnit differs");
    printed_commands_fail(case, &junit)
}

/// Each failure of a JUnit report ends with a command, which must fail in the same way.
fn printed_commands_fail(case: &Case, junit: &str) -> Check {
    let report = roxmltree::Document::parse(junit)
        .map_err(|error| ("no JUnit report".to_owned(), error.to_string()))?;
    let failures = report.descendants().filter(|node| node.has_tag_name("failure"));
    // An undecided item has no run to reproduce.
    for failure in failures.filter(|failure| failure.attribute("type") != Some("incomplete")) {
        let command = failure.text().and_then(|text| text.rsplit_once("replay: ")?.1.split_once(' '));
        let command = command.map_or("", |(_, arguments)| arguments);
        let output = case.whitewater(&format!("{} --format json", command.replace("--trace short", "")));
        // An expectation over all seeds is repeated with all of them, and another run may then have a violation.
        let expected_exit = match failure.attribute("type") {
            _ if command.contains("--seeds") => case.campaign.exit,
            Some("violated") => 1,
            _ => 3,
        };
        let is_together_with_violation =
            failure.attribute("message").is_some_and(|text| text.ends_with("together")) && output.exit == 1;
        require_equal!(
            (command, output.exit == expected_exit || is_together_with_violation),
            (command, true),
            "a printed command ends otherwise"
        );
        let heading = failure.attribute("message").and_then(|text| text.rsplit_once(')')?.0.rsplit_once('('));
        if let (1, Some((_, property))) =
            (expected_exit, heading.filter(|_| failure.attribute("type") == Some("violated")))
        {
            require_equal!(
                (property, output.stdout.contains(property)),
                (property, true),
                "a printed command has another violation"
            );
        }
    }
    Ok(())
}

fn run_with_expectations(case: &Case, expectations: Vec<&Value>) -> Output {
    let mut file = case.file.clone();
    file["expect"] = json!(expectations);
    case.write("b.json", &file);
    case.whitewater(&format!("run b.json {} --format json --trace none", case.seeds))
}

fn order_of_expectations_is_irrelevant(case: &Case) -> Check {
    let mut expectations = Vec::from_iter(items(&case.file["expect"]));
    if expectations.len() < 2 {
        return Ok(());
    }
    expectations.reverse();
    let reversed = run_with_expectations(case, expectations);
    let verdict = |output: &Output| (output.exit, output.json()["result"]["runs"].clone(), failures(output));
    require_equal!(verdict(&reversed), verdict(&case.campaign), "the order of the expectations matters");
    Ok(())
}

fn expectation_hides_no_failure(case: &Case) -> Check {
    let expectations = Vec::from_iter(items(&case.file["expect"]));
    let all_failures = failures(&case.campaign);
    for position in
        (0..expectations.len()).filter(|position| expectations[*position].get("violates").is_none())
    {
        let mut others = expectations.clone();
        others.remove(position);
        // A file that relies on its one run has other clients, unless it has a bound.
        let keeps_old_clients = |list: &[&Value]| {
            let has = |field| list.iter().any(|expectation| expectation.get(field).is_some());
            case.file["seeds"] == "fixed" && (has("sometimes") || has("violates")) && !has("measured")
        };
        let has_other_clients = keeps_old_clients(&expectations) != keeps_old_clients(&others);
        let without = run_with_expectations(case, others);
        for (name, runs) in failures(&without).into_iter().filter(|_| !has_other_clients) {
            require_equal!(
                (&name, all_failures.get(&name) >= Some(&runs)),
                (&name, true),
                "an expectation hides a failure"
            );
        }
    }
    Ok(())
}
