//! The recorder sees every way of writing a file, or refuses the store.

use super::Project;
use crate::common::cli_command;
use crate::component::assert_contains;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::fs::{self, File};
use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::UnixListener;
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

#[test]
#[ignore = "slow"]
fn every_way_of_writing_passes_with_its_sync_and_fails_without() {
    for variant in ["write", "writev", "pwrite-append", "o-dsync", "thread", "child", "copy", "hard-link"] {
        let project = Project::new(variant, &format!("vote+{variant}"), 1);
        let output = project.run(&["test", "-v"], 0);
        assert_contains(&output, "failed fsync");
        assert_contains(&output, "not tested: the log and snapshots, which this store does not keep");
        project.set_store(&format!("vote+{variant}+unsynced"), 1, "");
        let output = project.run(&["test", "--only", "store/crash", "--no-shrink"], 1);
        assert_contains(&output, "FAIL vote is lost after a power failure");
    }
}

#[test]
#[ignore = "slow"]
fn store_that_cannot_be_observed_is_incomplete() {
    for (variant, reason) in [
        ("in-memory", "the store wrote no data to the folder"),
        ("symlink", "is a symbolic link or a special file"),
        ("outside", "elsewhere, which is outside the folder"),
    ] {
        let project = Project::new(variant, &format!("vote+{variant}"), 6);
        let output = project.run(&["test"], 3);
        assert_contains(&output, "INCOMPLETE log store VoteFile: 0 runs passed");
        assert_contains(&output, reason);
        assert_contains(&project.run(&["check"], 2), reason);
    }
}

#[test]
#[ignore = "slow"]
fn write_by_an_untraced_process_is_noticed() {
    let project = Project::new("daemon", "vote+daemon", 1);
    // The path of a socket has a low limit, so it is bound through a short one.
    let folder = File::open(project.path()).unwrap();
    let socket = format!("/proc/self/fd/{}/daemon.socket", std::os::fd::AsRawFd::as_raw_fd(&folder));
    let listener = UnixListener::bind(socket).unwrap();
    thread::spawn(move || {
        for stream in listener.incoming() {
            let (mut reader, mut path) = (BufReader::new(stream.unwrap()), String::new());
            reader.read_line(&mut path).unwrap();
            File::options().append(true).open(path.trim_end()).unwrap().write_all(&[0, 0, 1, 2]).unwrap();
        }
    });
    assert_contains(&project.run(&["test"], 3), "votes changed in a way that the recorder did not see");
}

#[test]
#[ignore = "slow"]
fn lock_that_is_released_late_is_no_failure() {
    Project::new("lock", "vote+write+keeps-lock", 1).run(&["test", "--only", "store/crash"], 0);
}

#[test]
#[ignore = "slow"]
fn process_that_a_lock_file_names_is_dead_after_a_crash() {
    Project::new("pid-lock", "vote+write+pid-lock", 1).run(&["test"], 0);
}

#[test]
#[ignore = "slow"]
fn forbidden_tracing_exits_with_2_and_says_what_to_do() {
    let output = Project::new("traced", "vote+write+already-traced", 1).run(&["test"], 2);
    assert_contains(&output, "cannot record the log store: ptrace is not allowed");
    assert_contains(&output, "--cap-add SYS_PTRACE");
}

#[test]
#[ignore = "slow"]
fn exit_hang_and_error_in_open_are_failures() {
    let project = Project::new("dies", "vote+write+exits", 1);
    let output = project.run(&["test", "--only", "store/crash"], 1);
    assert_contains(&output, "FAIL store does not open after a power failure");
    assert_contains(&output, "fatal error: torn vote");
    let project = Project::new("hangs", "vote+write+hangs", 1);
    assert_contains(
        &project.run(&["test", "--only", "store/crash", "--step-timeout", "2s"], 1),
        "open hangs",
    );
    let project = Project::new("cannot-open", "vote+write+cannot-open", 6);
    let output = project.run(&["test", "--profile=ci"], 1);
    assert_contains(&output, "FAIL request fails without any fault");
    assert_contains(&output, "open fails: no licence in licence\n");
    assert_contains(&output, "every run would fail in the same way");
    assert!(project.regressions().is_empty());
}

#[test]
#[ignore = "slow"]
fn temporary_folder_is_removed_after_any_signal() {
    for signal in [Signal::SIGINT, Signal::SIGTERM, Signal::SIGKILL] {
        let project = Project::new(signal.as_str(), "wal", 1_000_000);
        let temp_dir = project.path().join("temp");
        fs::create_dir(&temp_dir).unwrap();
        let mut command = Command::new(cli_command(&[]).get_program());
        command.args(["test", "-j", "1"]).current_dir(project.path()).env("TMPDIR", &temp_dir);
        let mut child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        let scratch_folders = || Vec::from_iter(fs::read_dir(&temp_dir).unwrap().flatten());
        wait_until(|| {
            scratch_folders()
                .iter()
                .any(|entry| fs::read_dir(entry.path()).is_ok_and(|files| files.count() > 0))
        });
        kill(Pid::from_raw(child.id() as i32), signal).unwrap();
        assert!(!child.wait().unwrap().success());
        // Only after SIGKILL does another process remove the folder.
        assert!(signal == Signal::SIGKILL || scratch_folders().is_empty(), "{signal}");
        wait_until(|| scratch_folders().is_empty());
    }
}

#[track_caller]
fn wait_until(condition: impl Fn() -> bool) {
    let is_met = (0..6_000).any(|_| {
        thread::sleep(Duration::from_millis(10));
        condition()
    });
    assert!(is_met);
}
