//! Programs that start badly or break the state machine protocol, and the projects that `new` writes.

use super::{Project, assert_contains};
use std::fs;
use std::path::Path;

/// A correct counter. `REPLY_TO_APPLY` is replaced.
#[cfg(unix)]
const SHELL_COUNTER: &str = r#"while read -r line; do
    case $line in
    *'"hello"'*) echo '{"reply":"hello","name":"counter","no_snapshots":true,"simulated_clock":true}' ;;
    *'"start"'*) total=0; echo '{"state":{"total":0},"reply":"start"}' ;;
    *'"generate"'*) echo '{"reply":"generate","command":"NQ=="}' ;;
    *'"apply"'*)
        results=
        while [ "${line#*NQ==}" != "$line" ]; do
            line=${line#*NQ==} total=$((total + 1000)) results="$results,null"
        done
        REPLY_TO_APPLY ;;
    esac
done
"#;

#[cfg(unix)]
#[test]
fn protocol_violations_name_the_call_and_the_problem() {
    let project = Project::new("protocol", "");
    let run_with = |reply: &str, args: &[&str], exit| {
        project.write("counter.sh", &SHELL_COUNTER.replace("REPLY_TO_APPLY", reply));
        project.run(&[args, &["--machine", "sh counter.sh"]].concat(), exit)
    };
    let correct = r#"echo "{\"reply\":\"apply\",\"results\":[${results#,}],\"state\":{\"total\":$total}}""#;
    assert_contains(&run_with(correct, &["test", "--budget", "300000", "-v"], 0), "not tested: snapshots");
    assert_contains(&run_with(correct, &["check"], 0), "ok   state machine counter");
    for (reply, problem) in [
        (r#"echo '{"reply":"apply","results":[1]}'"#, "the response needs `state`"),
        (r#"echo '{"reply":"apply","state":1}'"#, "one of `results` for each entry"),
        (r#"echo '{"reply":"start","state":1}'"#, "expected a reply to `apply`"),
        (r#"echo '{"reply":"apply","results":7}'"#, "invalid type: integer `7`"),
        (r#"echo '{"reply":"apply",'"#, "EOF while parsing"),
    ] {
        let text = run_with(reply, &["test", "--fail-fast"], 1);
        assert_contains(&text, "FAIL invalid response to apply");
        assert_contains(&text, problem);
        assert_contains(&run_with(reply, &["check"], 2), problem);
        _ = fs::remove_dir_all(project.path().join("whitewater-regressions"));
    }
    let text = run_with("yes", &["test", "--no-shrink", "--step-timeout", "500ms"], 1);
    assert_contains(&text, "without responding");
}

#[cfg(unix)]
#[test]
fn log_line_does_not_shorten_the_start_timeout() {
    let project = Project::new("banner", "");
    project.write("slow.sh", "echo loading; sleep 600");
    let args = ["check", "--machine", "sh slow.sh", "--start-timeout", "900ms", "--step-timeout", "1ms"];
    assert_contains(&project.run(&args, 2), "did not respond within 0.9 s");
}

#[test]
fn bad_setup_is_a_usage_error() {
    let project = Project::new("setup", "");
    assert_contains(&project.run(&["test", "--set", "nodes=3"], 2), "apply to clusters");
    assert_contains(&project.run(&["test", "--only", "suite/small"], 4), "nothing ran");
    for (project_file, message) in [
        ("machine = 'no-such-program'", "check `machine` in whitewater.toml"),
        ("machine = 'a && b'", "`machine` does not run in a shell"),
        ("machine = 7", "expected a string"),
        ("old_machine = 'a'", "no state machine to compare it with"),
        ("machine = 'a'\n[profile.ci]\nmachine_runs = 0", "expected a number from 1"),
    ] {
        project.write("whitewater.toml", project_file);
        assert_contains(&project.run(&["test"], 2), message);
    }
}

/// Lists the source files below a folder, without tests, by their paths from it.
fn source_files(folder: &Path) -> Vec<String> {
    let mut files = Vec::new();
    for path in fs::read_dir(folder).unwrap().map(|dir_entry| dir_entry.unwrap().path()) {
        let name = path.file_name().unwrap().to_str().unwrap();
        if path.is_dir() {
            files.extend(source_files(&path).iter().map(|file| format!("{name}/{file}")));
        } else if [".py", ".go", ".go.txt"].iter().any(|end| name.ends_with(end))
            && !name.ends_with("_test.go")
        {
            files.push(name.to_owned());
        }
    }
    files.sort();
    files
}

#[test]
fn new_project_has_every_file_of_its_client() {
    let project = Project::new("new", "");
    let clients = Path::new(env!("CARGO_MANIFEST_DIR")).join("../clients");
    for language in ["go", "python", "rust"] {
        project.run(&["new", language, "--language", language, "--kit", "machine"], 0);
        assert_contains(&project.read(&format!("{language}/whitewater.toml")), "\nmachine = ");
        project.run(&["new", &format!("{language}-store"), "--language", language, "--kit", "store"], 0);
        assert_contains(&project.read(&format!("{language}-store/whitewater.toml")), "\nstore = ");
    }
    assert_contains(&project.read("rust/Cargo.toml"), "name = \"rust\"");
    let mut go_files = source_files(&clients.join("go/whitewater"));
    for kit in ["machine", "store"] {
        let adapter_files = source_files(&clients.join(format!("go/{kit}/hashicorp")));
        go_files.extend(adapter_files.iter().map(|file| format!("{kit}/hashicorp/{file}")));
    }
    go_files.sort();
    assert_eq!(source_files(&project.path().join("go/whitewater")), go_files);
    assert_eq!(source_files(&project.path().join("go-store/whitewater")), go_files);
    assert_contains(&project.read("rust-store/Cargo.toml"), "whitewater-store = { path");
    let store_files = source_files(&clients.join("python/whitewater_store"));
    assert_eq!(source_files(&project.path().join("python-store/whitewater_store")), store_files);
    let python_files = source_files(&clients.join("python/whitewater_machine"));
    assert_eq!(source_files(&project.path().join("python/whitewater_machine")), python_files);
    assert_contains(&project.run(&["new", "raft", "--language", "rust"], 0), "created the crate raft");
}
