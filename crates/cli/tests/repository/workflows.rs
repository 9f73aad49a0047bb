//! Tests the deployment templates for users by running their shell steps locally. Steps that need GitHub are skipped.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use yaml_rust2::{Yaml, YamlLoader};

use crate::{REPO_ROOT, command_outside_github};
pub(crate) const WORKFLOW_TEMPLATE: &str = "crates/whitewater/docs/deploy/github-actions.yml";
const FUZZ_WORKFLOW: &str = ".github/workflows/fuzz.yml";
pub(crate) const CI_WORKFLOW: &str = ".github/workflows/ci.yml";
pub(crate) const RELEASE_WORKFLOW: &str = ".github/workflows/release.yml";

pub(crate) fn load_workflow(file: &str) -> Yaml {
    let text = fs::read_to_string(Path::new(REPO_ROOT).join(file)).unwrap();
    YamlLoader::load_from_str(&text).unwrap().remove(0)
}

/// The steps of all jobs of a workflow.
pub(crate) fn workflow_steps(workflow: &Yaml) -> Vec<&Yaml> {
    let jobs = workflow["jobs"].as_hash().unwrap();
    jobs.values().flat_map(|job| job["steps"].as_vec().unwrap()).collect()
}

#[test]
fn fuzz_workflow_has_the_same_jobs_as_the_template() {
    let (fuzz_workflow, template) = (load_workflow(FUZZ_WORKFLOW), load_workflow(WORKFLOW_TEMPLATE));
    assert_eq!(fuzz_workflow["jobs"], template["jobs"]);
    assert_eq!(fuzz_workflow["on"], template["on"]);
    let env_names = |workflow: &Yaml| workflow["env"].as_hash().unwrap().keys().cloned().collect::<Vec<_>>();
    assert_eq!(env_names(&fuzz_workflow), env_names(&template));
}

#[test]
fn workflow_template_does_not_depend_on_this_repository() {
    let text = fs::read_to_string(Path::new(REPO_ROOT).join(WORKFLOW_TEMPLATE)).unwrap();
    let lines: Vec<&str> = text.lines().filter(|line| !line.trim_start().starts_with('#')).collect();
    let placeholders: Vec<&&str> = lines.iter().filter(|line| line.contains("OWNER")).collect();
    assert_eq!(placeholders.len(), 1, "{placeholders:?}");
    assert!(placeholders[0].contains(" --git ") && !lines.join("\n").contains("crates/"), "{placeholders:?}");
}

/// The first major version of each GitHub action that runs on Node.js 24. GitHub has removed the
/// previous Node.js runtime.
const MIN_ACTION_VERSIONS: [(&str, u32); 9] = [
    ("actions/cache", 5),
    ("actions/checkout", 5),
    ("actions/deploy-pages", 5),
    ("actions/download-artifact", 7),
    ("actions/setup-go", 6),
    ("actions/setup-python", 6),
    ("actions/upload-artifact", 6),
    ("actions/upload-pages-artifact", 5),
    ("mamba-org/setup-micromamba", 3),
];

#[test]
fn all_github_actions_use_versions_that_run_on_node_24() {
    for file in
        [WORKFLOW_TEMPLATE, FUZZ_WORKFLOW, CI_WORKFLOW, RELEASE_WORKFLOW, ".github/workflows/playground.yml"]
    {
        let workflow = load_workflow(file);
        for action_ref in workflow_steps(&workflow).iter().filter_map(|step| step["uses"].as_str()) {
            let (action, version) = action_ref.split_once("@v").unwrap();
            let min_version = MIN_ACTION_VERSIONS.iter().find(|(name, _)| *name == action).unwrap().1;
            assert!(version.parse::<u32>().unwrap() >= min_version, "{file} uses {action_ref}");
        }
    }
}

/// A temporary user repository with one scenario, in which the workflow template runs.
struct TempRepository {
    folder: PathBuf,
    workflow: Yaml,
    trigger_event: &'static str,
    shard_count: usize,
}

impl TempRepository {
    fn new(trigger_event: &'static str, shard_count: usize) -> Self {
        let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR"))
            .join(format!("workflow-{trigger_event}-{shard_count}"));
        let _ = fs::remove_dir_all(&folder);
        for folder in ["scenarios", "command"].map(|name| folder.join(name)) {
            fs::create_dir_all(folder).unwrap();
        }
        let binary = Path::new(env!("CARGO_BIN_EXE_whitewater"));
        fs::hard_link(binary, folder.join("command/whitewater")).unwrap();
        let new_args = ["new", "mine", "-o", "scenarios/mine.json"];
        assert!(Command::new(binary).current_dir(&folder).args(new_args).output().unwrap().status.success());
        let project_toml = "system = 'noraft'\nprofile.ci.budget = 200_000\nprofile.nightly.budget = 300_000";
        fs::write(folder.join("whitewater.toml"), project_toml).unwrap();
        assert!(
            Command::new("git").current_dir(&folder).args(["init", "--quiet"]).status().unwrap().success()
        );
        Self { folder, workflow: load_workflow(WORKFLOW_TEMPLATE), trigger_event, shard_count }
    }

    /// Runs the shell steps of `job` for one shard of its matrix.
    fn run_job(&self, job: &str, shard: usize, bug: Option<&str>) {
        assert!(!self.workflow["on"][self.trigger_event].is_badvalue());
        let active_condition = format!("github.event_name == '{}'", self.trigger_event);
        for step in self.workflow["jobs"][job]["steps"].as_vec().unwrap() {
            let Some(script) = step["run"].as_str() else { continue };
            if step["if"].as_str().is_some_and(|condition| {
                !condition.split(" || ").any(|part| part == active_condition || part == "always()")
            }) {
                continue;
            }
            let script = script.replace("${{ matrix.shard }}", &shard.to_string());
            let script = script.replace("${{ strategy.job-total }}", &self.shard_count.to_string());
            assert!(!script.contains("${{"), "{script}");
            let mut bash = command_outside_github("bash");
            bash.current_dir(&self.folder).args(["-e", "-c", &script]).env("GITHUB_RUN_NUMBER", "7");
            for (name, value) in self.workflow["env"].as_hash().unwrap() {
                let (name, value) = (name.as_str().unwrap(), value.as_str().unwrap());
                let options = bug.map_or(" -k mine".to_owned(), |bug| format!(" -k suite/small --bug {bug}"));
                let scenario_filter = if name.ends_with("_OPTIONS") { options.as_str() } else { "" };
                bash.env(name, format!("{value}{scenario_filter}"));
            }
            let output = bash.output().unwrap();
            let expected_code = i32::from(bug.is_some() && script.contains("$COMMAND"));
            assert_eq!(
                output.status.code(),
                Some(expected_code),
                "{script}: {}",
                String::from_utf8_lossy(&output.stderr)
            );
        }
    }
}

#[test]
#[cfg(unix)]
fn workflow_template_runs_in_a_repository_with_one_scenario() {
    if crate::tools::skips_without(&["git"]) {
        return;
    }
    let template_shard_count =
        load_workflow(WORKFLOW_TEMPLATE)["jobs"]["test"]["strategy"]["matrix"]["shard"]
            .as_vec()
            .unwrap()
            .len();
    for (trigger_event, shard_count, expected_seeds) in
        [("push", 1, "1.."), ("pull_request", template_shard_count, "1.."), ("schedule", 2, "7000000000..")]
    {
        let repository = TempRepository::new(trigger_event, shard_count);
        let folder = &repository.folder;
        for shard in 1..=shard_count {
            repository.run_job("test", shard, None);
            // GitHub unpacks each shard's artifact into its own subfolder, unless there is only one artifact.
            let destination = folder.join("shards").join(format!("shard-{shard}"));
            let destination = if shard_count == 1 { folder.join("shards") } else { destination };
            fs::create_dir_all(destination.parent().unwrap()).unwrap();
            fs::rename(folder.join("reports/latest"), destination).unwrap();
        }
        repository.run_job("merge", 1, None);
        let report = fs::read_to_string(folder.join("reports/latest/summary.md")).unwrap();
        assert!(
            report.contains(&format!("| PASS | mine | seeds {expected_seeds}")),
            "{trigger_event}, {shard_count}: {report}"
        );
        assert!(report.contains("PASSED") && report.contains("noraft"), "{report}");
    }
}

#[test]
#[cfg(unix)]
fn kubernetes_pod_fails_only_if_the_run_produces_no_test_result() {
    let text = fs::read_to_string(Path::new(REPO_ROOT).join("crates/whitewater/docs/deploy/kubernetes.yml"))
        .unwrap();
    let jobs = YamlLoader::load_from_str(&text).unwrap().split_off(1);
    for job_spec in jobs.iter().map(|job| &job["spec"]) {
        let first_failure_rule = &job_spec["podFailurePolicy"]["rules"][0];
        let failure_policy = [
            &first_failure_rule["action"],
            &first_failure_rule["onPodConditions"][0]["type"],
            &job_spec["template"]["spec"]["restartPolicy"],
        ];
        assert_eq!(failure_policy.map(Yaml::as_str), ["Ignore", "DisruptionTarget", "Never"].map(Some));
    }
    let script = jobs[0]["spec"]["template"]["spec"]["containers"][0]["args"][0].as_str().unwrap();
    let eviction_script = "trap 'exit 130' TERM; sleep 0.1; kill $$; for _ in $(seq 600); do sleep 0.1; done";
    for (fake_cli_script, expected_code) in
        [("exit 0", 0), ("exit 1", 0), ("exit 3", 0), ("exit 2", 2), ("exit 74", 74), (eviction_script, 143)]
    {
        let status = Command::new("sh")
            .arg("-c")
            .arg(format!("whitewater() {{ {fake_cli_script}; }}\n{script}"))
            .status();
        assert_eq!(status.unwrap().code(), Some(expected_code), "{fake_cli_script}");
    }
}

#[test]
fn every_deployment_template_passes_the_project_file_flag() {
    let workflow = load_workflow(WORKFLOW_TEMPLATE);
    let scripts = workflow_steps(&workflow).into_iter().filter_map(|step| step["run"].as_str());
    let mut command_lines =
        Vec::from_iter(scripts.filter(|script| script.contains("$COMMAND")).map(str::to_owned));
    for file in ["Dockerfile", "kubernetes.yml", "slurm.sh"] {
        let text = fs::read_to_string(Path::new(REPO_ROOT).join("crates/whitewater/docs/deploy").join(file))
            .unwrap();
        let is_command = |line: &&str| {
            !line.starts_with('#')
                && ["whitewater test", "whitewater check", "whitewater merge"]
                    .iter()
                    .any(|command| line.contains(command))
        };
        assert!(text.lines().any(|line| is_command(&line)), "{file}");
        command_lines.extend(text.lines().filter(is_command).map(str::to_owned));
    }
    command_lines.iter().for_each(|line| assert!(line.contains("--project "), "{line}"));
}

#[test]
#[cfg(unix)]
fn workflow_template_publishes_the_regressions_of_a_failed_build() {
    if crate::tools::skips_without(&["git"]) {
        return;
    }
    let repository = TempRepository::new("pull_request", 2);
    let (folder, bug) = (&repository.folder, Some("votes-twice"));
    fs::write(
        folder.join("whitewater.toml"),
        "system = 'whitewater'\nregressions = 'tests/saved'\nprofile.ci.budget = 400_000",
    )
    .unwrap();
    fs::create_dir(folder.join("shards")).unwrap();
    fs::create_dir_all(folder.join("tests/saved")).unwrap();
    for shard in 1..=2 {
        repository.run_job("test", shard, bug);
        fs::rename(folder.join("reports/latest"), folder.join(format!("shards/shard-{shard}"))).unwrap();
    }
    // The merge job checks out only the project file.
    fs::remove_dir_all(folder.join("tests")).unwrap();
    fs::remove_dir_all(folder.join("scenarios")).unwrap();
    repository.run_job("merge", 1, bug);
    let steps = workflow_steps(&repository.workflow);
    let upload = steps.iter().find(|step| step["with"]["name"].as_str() == Some("regressions")).unwrap();
    let artifact = folder.join(upload["with"]["path"].as_str().unwrap());
    assert_eq!(fs::read_dir(&artifact).unwrap().count(), 1);
    assert!(fs::read_dir(artifact.join("tests/saved")).unwrap().count() > 0);

    // Regressions in the default folder run too.
    fs::rename(folder.join("tests/saved"), folder.join("whitewater-regressions")).unwrap();
    fs::create_dir(folder.join("tests/saved")).unwrap();
    let mut command = command_outside_github(env!("CARGO_BIN_EXE_whitewater"));
    command.current_dir(folder).args(["test", "--regressions", "--bug", "votes-twice"]);
    assert_eq!(command.output().unwrap().status.code(), Some(1));
}
