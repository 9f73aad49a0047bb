//! Tests the workflow template for users and the release workflow by running their steps locally,
//! except those that need GitHub.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use yaml_rust2::{Yaml, YamlLoader};

use crate::ROOT;
const TEMPLATE: &str = "crates/whitewater/docs/deploy/github-actions.yml";
const FUZZ_WORKFLOW: &str = ".github/workflows/fuzz.yml";
const CI_WORKFLOW: &str = ".github/workflows/ci.yml";
const RELEASE_WORKFLOW: &str = ".github/workflows/release.yml";

fn load_workflow(file: &str) -> Yaml {
    let text = fs::read_to_string(Path::new(ROOT).join(file)).unwrap();
    YamlLoader::load_from_str(&text).unwrap().remove(0)
}

/// The steps of all jobs of a workflow.
fn steps(workflow: &Yaml) -> Vec<&Yaml> {
    let jobs = workflow["jobs"].as_hash().unwrap();
    jobs.values().flat_map(|job| job["steps"].as_vec().unwrap()).collect()
}

#[test]
fn fuzz_workflow_has_the_same_jobs_as_the_template() {
    let (fuzz, template) = (load_workflow(FUZZ_WORKFLOW), load_workflow(TEMPLATE));
    assert_eq!(fuzz["jobs"], template["jobs"]);
    assert_eq!(fuzz["on"], template["on"]);
    let env_names = |workflow: &Yaml| workflow["env"].as_hash().unwrap().keys().cloned().collect::<Vec<_>>();
    assert_eq!(env_names(&fuzz), env_names(&template));
}

#[test]
fn workflow_template_does_not_depend_on_this_repository() {
    let text = fs::read_to_string(Path::new(ROOT).join(TEMPLATE)).unwrap();
    let lines: Vec<&str> = text.lines().filter(|line| !line.trim_start().starts_with('#')).collect();
    let placeholders: Vec<&&str> = lines.iter().filter(|line| line.contains("OWNER")).collect();
    assert_eq!(placeholders.len(), 1, "{placeholders:?}");
    assert!(placeholders[0].contains(" --git ") && !lines.join("\n").contains("crates/"), "{placeholders:?}");
}

/// The first major version of each action that runs on Node 24. GitHub has removed the previous
/// Node runtime.
const MIN_ACTION_VERSIONS: [(&str, u32); 6] = [
    ("actions/cache", 5),
    ("actions/checkout", 5),
    ("actions/deploy-pages", 5),
    ("actions/download-artifact", 7),
    ("actions/upload-artifact", 6),
    ("actions/upload-pages-artifact", 5),
];

#[test]
fn all_github_actions_use_versions_that_run_on_node_24() {
    for file in [TEMPLATE, FUZZ_WORKFLOW, CI_WORKFLOW, RELEASE_WORKFLOW, ".github/workflows/playground.yml"] {
        let workflow = load_workflow(file);
        for action_ref in steps(&workflow).iter().filter_map(|step| step["uses"].as_str()) {
            let (action, version) = action_ref.split_once("@v").unwrap();
            let min_version = MIN_ACTION_VERSIONS.iter().find(|(name, _)| *name == action).unwrap().1;
            assert!(version.parse::<u32>().unwrap() >= min_version, "{file} uses {action_ref}");
        }
    }
}

/// A temporary repository with one scenario, in which the workflow runs.
struct Repository {
    folder: PathBuf,
    workflow: Yaml,
    event: &'static str,
    shards: usize,
}

impl Repository {
    fn new_args(event: &'static str, shards: usize) -> Self {
        let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(format!("workflow-{event}-{shards}"));
        let _ = fs::remove_dir_all(&folder);
        for folder in ["scenarios", "command"].map(|name| folder.join(name)) {
            fs::create_dir_all(folder).unwrap();
        }
        let command = Path::new(env!("CARGO_BIN_EXE_whitewater"));
        fs::hard_link(command, folder.join("command/whitewater")).unwrap();
        let new_args = ["new", "mine", "-o", "scenarios/mine.json"];
        assert!(Command::new(command).current_dir(&folder).args(new_args).output().unwrap().status.success());
        let project = "system = 'noraft'\nprofile.ci.budget = 200_000\nprofile.nightly.budget = 300_000";
        fs::write(folder.join("whitewater.toml"), project).unwrap();
        Self { folder, workflow: load_workflow(TEMPLATE), event, shards }
    }

    /// Runs the shell steps of `job` for one shard of its matrix.
    fn run(&self, job: &str, shard: usize) {
        let active_condition =
            format!("github.event_name {} 'push'", if self.event == "push" { "==" } else { "!=" });
        for step in self.workflow["jobs"][job]["steps"].as_vec().unwrap() {
            let Some(script) = step["run"].as_str() else { continue };
            if step["if"].as_str().is_some_and(|condition| condition != active_condition) {
                continue;
            }
            let script = script.replace("${{ matrix.shard }}", &shard.to_string());
            let script = script.replace("${{ strategy.job-total }}", &self.shards.to_string());
            assert!(!script.contains("${{"), "{script}");
            let mut bash = Command::new("bash");
            bash.current_dir(&self.folder).args(["-e", "-c", &script]).env("GITHUB_RUN_NUMBER", "7");
            for (name, value) in self.workflow["env"].as_hash().unwrap() {
                let (name, value) = (name.as_str().unwrap(), value.as_str().unwrap());
                let filter = if name.ends_with("_OPTIONS") { " -k mine" } else { "" };
                bash.env(name, format!("{value}{filter}"));
            }
            let output = bash.output().unwrap();
            assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
        }
    }
}

#[test]
#[cfg(unix)]
fn workflow_template_runs_in_a_repository_with_one_scenario() {
    let shard_count =
        load_workflow(TEMPLATE)["jobs"]["test"]["strategy"]["matrix"]["shard"].as_vec().unwrap().len();
    for (event, shards, seeds) in
        [("push", 1, "1.."), ("push", shard_count, "1.."), ("schedule", 2, "7000000000..")]
    {
        let repository = Repository::new_args(event, shards);
        let folder = &repository.folder;
        for shard in 1..=shards {
            repository.run("test", shard);
            // GitHub unpacks a single artifact without a subfolder.
            let destination = folder.join("shards").join(format!("shard-{shard}"));
            let destination = if shards == 1 { folder.join("shards") } else { destination };
            fs::create_dir_all(destination.parent().unwrap()).unwrap();
            fs::rename(folder.join("reports/latest"), destination).unwrap();
        }
        repository.run("merge", 1);
        let report = fs::read_to_string(folder.join("reports/latest/summary.md")).unwrap();
        assert!(report.contains(&format!("| PASS | mine | seeds {seeds}")), "{event}, {shards}: {report}");
        assert!(report.contains("PASSED") && report.contains("noraft"), "{report}");
    }
}

#[test]
#[cfg(unix)]
fn release_workflow_packages_a_working_binary() {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("release");
    let _ = fs::remove_dir_all(&folder);
    let release = load_workflow(RELEASE_WORKFLOW);
    let pack =
        steps(&release).into_iter().find(|step| step["name"].as_str() == Some("Try, and pack")).unwrap();
    for platform in release["jobs"]["build"]["strategy"]["matrix"]["include"].as_vec().unwrap() {
        let (target, program) = (platform["target"].as_str().unwrap(), platform["program"].as_str().unwrap());
        let build_dir = folder.join("target").join(target).join("release");
        fs::create_dir_all(&build_dir).unwrap();
        fs::hard_link(env!("CARGO_BIN_EXE_whitewater"), build_dir.join(program)).unwrap();
        for file in ["LICENSE-MIT", "LICENSE-APACHE"] {
            fs::copy(Path::new(ROOT).join(file), folder.join(file)).unwrap();
        }
        let scenarios = fs::canonicalize(Path::new(ROOT).join("scenarios/election")).unwrap();
        let _ = std::os::unix::fs::symlink(scenarios, folder.join("scenarios"));
        let run = |script: &str, tag: &str| {
            let mut bash = Command::new("bash");
            bash.current_dir(&folder).args(["-e", "-o", "pipefail", "-c", script]);
            bash.envs([("TARGET", target), ("PROGRAM", program), ("GITHUB_REF_NAME", tag), ("GZIP", "-1")])
                .output()
                .unwrap()
        };
        let script = pack["run"].as_str().unwrap();
        assert!(!run(script, "v99.0.0").status.success(), "the tag is of another version");
        fs::remove_dir_all(folder.join(format!("whitewater-{target}"))).unwrap();
        let output = run(script, concat!("v", env!("CARGO_PKG_VERSION")));
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let packed = run("tar -tf \"whitewater-$TARGET.tar.gz\" | sort", "").stdout;
        let files = ["", "LICENSE-APACHE", "LICENSE-MIT", program];
        let expected: String = files.iter().map(|file| format!("whitewater-{target}/{file}\n")).collect();
        assert_eq!(String::from_utf8_lossy(&packed), expected);
    }
}

#[test]
#[cfg(unix)]
fn a_kubernetes_pod_fails_only_without_a_result_and_evictions_do_not_count() {
    let text =
        fs::read_to_string(Path::new(ROOT).join("crates/whitewater/docs/deploy/kubernetes.yml")).unwrap();
    let jobs = YamlLoader::load_from_str(&text).unwrap().split_off(1);
    for spec in jobs.iter().map(|job| &job["spec"]) {
        let first_rule = &spec["podFailurePolicy"]["rules"][0];
        let policy = [
            &first_rule["action"],
            &first_rule["onPodConditions"][0]["type"],
            &spec["template"]["spec"]["restartPolicy"],
        ];
        assert_eq!(policy.map(Yaml::as_str), ["Ignore", "DisruptionTarget", "Never"].map(Some));
    }
    let script = jobs[0]["spec"]["template"]["spec"]["containers"][0]["args"][0].as_str().unwrap();
    let evicted = "trap 'exit 130' TERM; sleep 0.1; kill $$; for _ in 1 2 3 4 5; do sleep 0.1; done";
    for (body, code) in
        [("exit 0", 0), ("exit 1", 0), ("exit 3", 0), ("exit 2", 2), ("exit 74", 74), (evicted, 143)]
    {
        let status =
            Command::new("sh").arg("-c").arg(format!("whitewater() {{ {body}; }}\n{script}")).status();
        assert_eq!(status.unwrap().code(), Some(code), "{body}");
    }
}

#[test]
fn every_template_names_the_project_file() {
    let options = load_workflow(TEMPLATE)["env"].clone();
    let mut lines =
        Vec::from(["PUSH_OPTIONS", "NIGHTLY_OPTIONS"].map(|name| options[name].as_str().unwrap().to_owned()));
    for file in ["Dockerfile", "kubernetes.yml", "slurm.sh"] {
        let text =
            fs::read_to_string(Path::new(ROOT).join("crates/whitewater/docs/deploy").join(file)).unwrap();
        let is_command = |line: &&str| {
            !line.starts_with('#')
                && ["whitewater test", "whitewater check"].iter().any(|command| line.contains(command))
        };
        lines.push(text.lines().find(is_command).unwrap().to_owned());
    }
    lines.iter().for_each(|line| assert!(line.contains("--project "), "{line}"));
}
