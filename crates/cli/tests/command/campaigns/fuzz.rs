//! `fuzz`: results that do not depend on how they were found, and files that are whole whatever happens.

use crate::common::{CALM, SCENARIOS, folder, folder_with, process, stderr, stdout, text, whitewater};
use crate::exits::SYSTEMS;
use serde_json::Value;
use std::ffi::OsString;
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::sync::atomic::AtomicBool;
use whitewater_cli::command;
use whitewater_cli::exit::Exit;
use whitewater_report::words::counted;
use whitewater_scenario::scenario::{Scenario, Seeds};

/// A bug that a few seeds of a hundred show.
const BUG: [&str; 2] = ["--bug", "votes-by-index-only"];

/// A campaign that is killed when it is dropped, so that it does not outlive a failed test.
pub(crate) struct Running(pub(crate) Child);

impl Drop for Running {
    fn drop(&mut self) {
        _ = self.0.kill();
        _ = self.0.wait();
    }
}

fn small() -> String {
    format!("{SCENARIOS}/campaign/small.json")
}

/// Fuzzes the scenario of this test with an obedient system; gives the exit, the results and the report folder.
fn fuzz(test: &str, args: &[&str]) -> (Exit, String, PathBuf) {
    let folder = folder_with(test, &[("calm.json", CALM)]);
    let (out, reports) = (folder.join("out"), folder.join("reports"));
    let (exit, said) = fuzz_again(&folder, &reports, args);
    assert!(out.exists(), "{test} has no results");
    (exit, said, reports)
}

fn fuzz_again(folder: &Path, reports: &Path, args: &[&str]) -> (Exit, String) {
    let out = folder.join("out");
    let mut all: Vec<OsString> =
        ["whitewater", "fuzz", "--system", "obedient", "--seeds", "1..20", "-o"].map(OsString::from).to_vec();
    all.extend([out.clone().into(), folder.join("calm.json").into(), "--report-dir".into(), reports.into()]);
    all.extend(args.iter().map(OsString::from));
    let exit = command(all, SYSTEMS, &AtomicBool::new(false));
    (exit, fs::read_to_string(out).unwrap_or_default())
}

pub(crate) fn names(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).expect("it is a folder");
    let mut names: Vec<String> =
        entries.flatten().map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
    names.sort();
    names
}

fn capsules(reports: &Path) -> Vec<Scenario> {
    let failures = reports.join("failures");
    let names = names(&failures).into_iter().filter(|name| name.ends_with(".json"));
    let read = |name: String| {
        let text = fs::read_to_string(failures.join(&name)).expect("it can be read");
        Scenario::parse(&name, &text).unwrap_or_else(|wrong| panic!("{name}: {}", wrong[0]))
    };
    names.map(read).collect()
}

#[test]
fn what_holds_leaves_a_report_and_nothing_else() {
    let (exit, text, reports) = fuzz("fuzz-held", &["-v"]);
    assert_eq!(exit, Exit::Held);
    assert!(
        text.ends_with("\nDeterminism check passed (1 run)\nPASSED obedient: 20 runs passed, 0 failed\n"),
        "{text}"
    );
    assert_eq!(
        names(&reports.join("latest")),
        ["env.json", "failures", "junit.xml", "summary.json", "summary.md"]
    );
    assert_eq!((capsules(&reports).len(), names(&reports.join("journal")).len()), (0, 0));
    assert_eq!(names(&reports), ["failures", "journal", "latest"], "nothing half done is left");
}

#[test]
fn a_violation_is_1_and_has_a_capsule_that_is_run_first_the_next_time() {
    let (exit, said, reports) = fuzz("fuzz-violated", &["--bug", "violates"]);
    assert_eq!(exit, Exit::Violated);
    let heading = "\nFAIL logs differ at the same index and term (log_matching, §5.3), 20 runs\n";
    assert!(said.starts_with(&format!("{heading}  so it is\n  Seed 1")), "{said}");
    let replay = said.lines().find_map(|line| line.trim().strip_prefix("whitewater replay "));
    let capsule = PathBuf::from(replay.expect("there is a line to paste"));
    assert_eq!(capsules(&reports).len(), 1);
    let found = capsules(&reports)[0].found().cloned().expect("it says what was found");
    assert_eq!((found.step, found.digest, found.system.as_deref()), (2, 1, Some("obedient")));
    assert!(reports.join("latest/failures").join(capsule.file_name().unwrap()).exists());
    let folder = reports.parent().unwrap();
    let (exit, said) = fuzz_again(folder, &reports, &["--bug", "violates", "-v"]);
    assert_eq!(exit, Exit::Violated);
    assert!(
        said.starts_with("FAIL saved failure log-matching-")
            && said.contains(": still reproduces\n  whitewater replay ")
            && said.ends_with("; 1 saved failure reproduced\n"),
        "{said}"
    );
    let (exit, said) = fuzz_again(folder, &reports, &[]);
    assert_eq!(exit, Exit::Held, "without the bug it is no failure of this campaign: {said}");
    assert!(!said.contains("saved failure"), "{said}");
}

/// A failure that is known is kept as small as it is known, also by a campaign that only finds a larger one.
#[test]
fn a_known_failure_does_not_grow() {
    let folder = folder_with("fuzz-known", &[]);
    let reports = folder.join("reports");
    let hunt = |seeds: &str| {
        let small = format!("{SCENARIOS}/campaign/small.json");
        let bug = ["--bug", "commits-older-term", "--report-dir", text(&reports), "-q"];
        let output = whitewater(&[&["fuzz", &small, "--seeds", seeds], &bug[..]].concat());
        assert_eq!(output.status.code(), Some(1));
        let sizes = |capsule: Scenario| capsule.found().expect("it is a capsule").step;
        capsules(&reports).into_iter().map(sizes).min().expect("something was found")
    };
    let smallest = hunt("1..60");
    let seeds: Vec<u64> = capsules(&reports).iter().map(|capsule| capsule.plan(0).seed).collect();
    let other =
        (1..=60).filter(|seed| !seeds.contains(seed)).take(3).map(|seed| hunt(&format!("{seed}..{seed}")));
    assert!(other.into_iter().all(|step| step == smallest), "a larger run took the place of a smaller one");
}

#[test]
fn an_earlier_failure_that_shows_no_more_is_fixed_and_no_failure() {
    let folder = folder_with("fuzz-fixed", &[("calm.json", CALM)]);
    let found = r#""seed": 8, "seeds": "fixed", "system": { "obedient": {} },
        "found": { "property": "log_matching", "step": 9, "digest": "0x1" }, "nodes""#;
    let failures = folder.join("reports/failures");
    fs::create_dir_all(&failures).unwrap();
    fs::write(failures.join("log-matching-00000000.json"), CALM.replace("\"nodes\"", found)).unwrap();
    fs::write(failures.join("broken.json"), "{").unwrap();
    let (exit, said) = fuzz_again(&folder, &folder.join("reports"), &[]);
    assert_eq!(exit, Exit::Held, "{said}");
    assert!(
        said.starts_with("PASS saved failure log-matching-00000000.json: no longer reproduces")
            && said.matches("saved failure").count() == 1,
        "{said}"
    );
}

#[test]
fn what_is_not_as_expected_is_3_and_what_cannot_be_repeated_6() {
    let (exit, said, reports) = fuzz("fuzz-unmet", &["--bug", "disappoints"]);
    assert_eq!(capsules(&reports)[0].found().map(|found| found.step), Some(3));
    assert_eq!(exit, Exit::Unmet);
    assert!(
        said.contains("\nFAIL expectation not met, 20 runs\n  expected much, measured little\n")
            && said.contains("\n  Seed 1. Failed at step 3.\n"),
        "{said}"
    );
    assert_eq!(fuzz("fuzz-never", &["--bug", "never-sees"]).0, Exit::Unmet);
    let (exit, said, _) = fuzz("fuzz-wavers", &["--bug", "wavers"]);
    assert_eq!(exit, Exit::Nondeterministic);
    assert!(
        said.contains(
            "\nFAIL system is nondeterministic, 1 run\n  two runs of seed 1 end with different digests"
        ),
        "{said}"
    );
    assert_eq!(
        fuzz("fuzz-lacking", &["--bug", "violates", "--keep-going", "2", "-v"])
            .1
            .matches("failing seeds: 1, 2, and 18 more (see --keep-going)\n")
            .count(),
        1
    );
}

#[test]
fn a_mistake_of_the_tool_is_70_and_two_scenarios_of_one_name_are_2() {
    let folder = folder_with("fuzz-tool", &[("calm.json", CALM), ("a/calm.json", CALM)]);
    let reports = folder.join("reports");
    assert_eq!(fuzz_again(&folder, &reports, &["--bug", "breaks-the-tool"]).0, Exit::Internal);
    assert_eq!(fuzz_again(&folder, &reports, &[text(&folder.join("a/calm.json"))]).0, Exit::Usage);
}

#[test]
fn a_run_that_hangs_is_1_with_its_seed_and_the_rest_is_kept() {
    let (exit, said, reports) = fuzz("fuzz-hangs", &["--bug", "hangs", "-j", "2"]);
    assert_eq!(exit, Exit::Violated);
    assert!(said.contains("\nFAIL system hung, seed 7 of "), "{said}");
    let file = said.lines().find_map(|line| line.trim().strip_prefix("whitewater run "));
    let text = fs::read_to_string(file.expect("there is a line to paste")).unwrap();
    let scenario = Scenario::parse("hung.json", &text).expect("it is a scenario");
    assert_eq!((scenario.seeds(), scenario.found()), (Seeds::Fixed(7), None));
    let summary = fs::read_to_string(reports.join("latest/summary.json")).unwrap();
    let summary: Value = serde_json::from_str(&summary).unwrap();
    assert_eq!((&summary["hung"][0]["seed"], &summary["exit"]), (&"7".into(), &1.into()));
    assert!(summary["total"]["runs"].as_u64().is_some_and(|runs| (6..20).contains(&runs)));
}

#[test]
fn lines_of_json_tell_of_failures_before_the_results() {
    let (_, said, _) = fuzz("fuzz-lines", &["--bug", "violates", "--format", "ndjson"]);
    let lines: Vec<Value> = said.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let kinds: Vec<&str> = lines.iter().map(|line| line["line"].as_str().unwrap()).collect();
    assert_eq!(kinds[0], "begin");
    assert_eq!(kinds[1..21], ["failed"; 20]);
    assert_eq!(kinds[21..], ["scenario", "kind", "summary"]);
    assert!(lines.iter().all(|line| line["format"] == "whitewater/campaign"));
}

#[cfg(target_os = "linux")]
#[test]
fn without_a_folder_there_are_results_and_one_clear_error() {
    let folder = folder_with("fuzz-no-folder", &[("calm.json", CALM)]);
    let file = folder.join("calm.json");
    for reports in [file.join("reports"), "/proc/reports".into()] {
        let output = whitewater(&["fuzz", text(&file), "--seeds", "2", "-q", "--report-dir", text(&reports)]);
        assert_eq!(output.status.code(), Some(74));
        assert_eq!(stdout(&output), "PASSED built-in Raft: 2 runs passed, 0 failed\n");
        let said = stderr(&output);
        assert!(said.starts_with(&format!("error: cannot write {}: ", reports.display())), "{said}");
        assert_eq!(said.lines().count(), 1, "{said}");
    }
    let full = fs::File::options().write(true).open("/dev/full").unwrap();
    let output =
        process(&["fuzz", text(&file), "--seeds", "2", "-q", "--report-dir", text(&folder.join("r"))])
            .stdout(Stdio::from(full))
            .output()
            .unwrap();
    assert_eq!(output.status.code(), Some(74));
    assert!(folder.join("r/latest/summary.json").exists(), "what can be written is");
}

/// Fuzzes the small campaign into a folder below `folder`.
pub(crate) fn small_campaign(folder: &Path, reports: &str, args: &[&str]) -> Option<i32> {
    let small = small();
    let reports = folder.join(reports);
    let fixed = ["fuzz", &small, "--seeds", "90", "-q", "--report-dir", text(&reports)];
    let output = whitewater(&[&fixed, &BUG[..], args].concat());
    let expected = if args.contains(&"--shard") { [Some(0), Some(1)] } else { [Some(1); 2] };
    assert!(expected.contains(&output.status.code()), "{}", stderr(&output));
    output.status.code()
}

/// Killed in its first seconds, and started again when it was done: neither counts a run twice, or takes an own capsule for an
/// earlier failure.
#[test]
fn a_campaign_that_is_started_again_comes_to_the_same_bytes() {
    let folder = folder("fuzz-resume");
    let (one, two) = (folder.join("one"), folder.join("two"));
    let campaign = |reports: &Path, args: &[&str]| {
        let seeds = ["fuzz", &small(), "--seeds", "150", "--no-shrink", "--report-dir", text(reports)]
            .map(str::to_owned);
        process(&[&seeds.each_ref().map(String::as_str)[..], &BUG, args].concat())
    };
    assert_eq!(campaign(&one, &["-q"]).status().unwrap().code(), Some(1));
    let mut killed = campaign(&two, &["-q", "--resume"]).stdout(Stdio::null()).spawn().unwrap();
    let failures = two.join("failures");
    while !failures.exists() || !names(&failures).iter().any(|name| name.ends_with(".json")) {
        assert!(killed.try_wait().unwrap().is_none(), "it ended before it could be killed");
    }
    killed.kill().and_then(|()| killed.wait()).unwrap();
    for goes_on in ["resuming after 0 runs", "resuming after 150 runs"] {
        let output = campaign(&two, &["--resume"]).output().unwrap();
        assert!(output.status.code() == Some(1) && stderr(&output).contains(goes_on), "{}", stderr(&output));
        for file in names(&one.join("failures")).iter().map(|name| format!("failures/{name}")) {
            assert!(
                fs::read(one.join(&file)).unwrap() == fs::read(two.join(&file)).unwrap(),
                "{file} differs"
            );
        }
        let summary = |reports: &Path| fs::read_to_string(reports.join("latest/summary.json")).unwrap();
        assert!(summary(&one) == summary(&two), "the reports differ");
    }
    for (args, why) in [
        (&["--shard", "1/2"][..], "the shards differ"),
        (&["--stop", "early"], "the options differ"),
        (&["--set", "network.loss=0.01"], "the scenario contents differ"),
    ] {
        let output = campaign(&two, &[args, &["--resume"]].concat()).output().unwrap();
        let said = stderr(&output);
        assert!(said.contains("starting from the first seed") && said.contains(why), "{args:?}: {said}");
        // The notes are about that campaign now.
        assert_eq!(campaign(&two, &["-q", "--resume"]).status().unwrap().code(), Some(1));
    }
}

#[test]
fn capsules_of_a_campaign_are_the_very_runs() {
    let folder = folder("fuzz-replay");
    small_campaign(&folder, "reports", &[]);
    let failures = folder.join("reports/failures");
    for name in names(&failures) {
        let output = whitewater(&["replay", text(&failures.join(&name)), "--trace", "none"]);
        assert_eq!(output.status.code(), Some(1), "{name}: {}", stdout(&output));
    }
}

#[test]
fn a_campaign_that_lasts_so_long_says_what_it_came_to() {
    let folder = folder_with("fuzz-for", &[("calm.json", CALM)]);
    let (file, reports) = (folder.join("calm.json"), folder.join("reports"));
    let with_several_runs = |time| {
        let output = whitewater(&[
            "fuzz",
            text(&file),
            "--for",
            time,
            "--format",
            "json",
            "--report-dir",
            text(&reports),
        ]);
        let document: Value = serde_json::from_str(&stdout(&output)).expect("it is one document");
        (document["scenarios"][0]["total"]["runs"].as_u64() > Some(1)).then_some((output, document))
    };
    // A busy machine gets more time.
    let campaign = ["300ms", "3s", "30s", "5m"].into_iter().find_map(with_several_runs);
    let (output, document) = campaign.expect("a timed campaign continues after its first run");
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    let scenario = &document["scenarios"][0];
    assert_eq!((&scenario["standing"], &document["asked"]["timed"]), (&"held".into(), &true.into()));
    assert_eq!(scenario["seeds"]["last"], scenario["wanted"], "seeds 1 to N, N of them");
    for time in ["0s", "5", "-1s", "soon"] {
        assert_eq!(whitewater(&["fuzz", text(&file), "--for", time]).status.code(), Some(2), "{time}");
    }
}

#[cfg(unix)]
#[test]
fn ctrl_c_keeps_what_there_is() {
    let folder = folder_with("fuzz-interrupted", &[("calm.json", CALM)]);
    let (file, reports) = (folder.join("calm.json"), folder.join("reports"));
    let args = ["fuzz", text(&file), "--seeds", "0..0xffffffffffffffff", "--report-dir", text(&reports)];
    let mut child = Running(process(&args).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap());
    let mut lines = BufReader::new(child.0.stderr.take().unwrap()).lines();
    assert_eq!(
        lines.next().unwrap().unwrap(),
        format!("Testing built-in Raft on {}, seeds 0..18446744073709551615", file.display())
    );
    let progress = lines.next().unwrap().unwrap();
    assert!(progress.contains(" of 18,446,744,073,709,551,616 runs, eta "), "{progress}");
    assert!(progress.ends_with("x real time, after 2 s"), "{progress}");
    let sent = std::process::Command::new("kill").args(["-INT", &child.0.id().to_string()]).status().unwrap();
    assert!(sent.success());
    let said = std::io::read_to_string(child.0.stdout.take().unwrap()).unwrap();
    assert_eq!(child.0.wait().unwrap().code(), Some(130));
    assert!(said.starts_with("PART calm ") && said.contains(" runs finished\nINTERRUPTED "), "{said}");
    let summary: Value =
        serde_json::from_str(&fs::read_to_string(reports.join("latest/summary.json")).unwrap()).unwrap();
    assert_eq!((&summary["exit"], &summary["scenarios"][0]["standing"]), (&130.into(), &"unfinished".into()));
}

#[cfg(target_os = "linux")]
#[test]
fn a_campaign_that_is_killed_leaves_whole_capsules_and_a_journal() {
    let folder = folder("fuzz-killed");
    let (small, reports) = (small(), folder.join("reports"));
    let fixed = ["fuzz", small.as_str(), "--report-dir", text(&reports), "-j", "2"];
    let args = [&fixed, &["--bug", "commits-older-term", "--seeds", "0..0xffffffffffffffff"][..]].concat();
    let mut child = Running(process(&args).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap());
    let mut lines = BufReader::new(child.0.stderr.take().unwrap()).lines();
    let found = lines.find_map(|line| Some(line.unwrap().split_once(", saved as ")?.1.to_owned()));
    assert!(Path::new(&found.unwrap()).is_file(), "a failure is shown while the campaign runs");
    drop(child);
    let found = capsules(&reports);
    assert!(!found.is_empty() && found.iter().all(|capsule| capsule.found().is_some()));
    let args = [&fixed[..], &["--bug", "commits-older-term", "--seeds", "1"]].concat();
    let output = whitewater(&args);
    assert_eq!(output.status.code(), Some(1));
    let last = format!("; {} reproduced\n", counted(found.len() as u64, "saved failure"));
    assert!(stdout(&output).ends_with(&last), "{}", stdout(&output));
    let said = stderr(&output);
    assert!(
        (1..=2).contains(&said.matches("note: an earlier campaign died while running seed ").count()),
        "{said}"
    );
    assert!(said.contains(&format!(": whitewater run {small} --seed ")), "{said}");
    let mut notes = said.lines().filter(|line| line.contains("died"));
    assert!(notes.all(|line| line.ends_with(" --bug commits-older-term")), "{said}");
    assert!(!stderr(&whitewater(&args)).contains("died"), "it is said once");
    assert!(names(&reports.join("failures")).iter().all(|name| name.ends_with(".json")), "no parts are left");
}
