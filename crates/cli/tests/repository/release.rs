//! Runs the shell steps that pack a release, and those with which the templates download it.

use crate::workflows::{RELEASE_WORKFLOW, WORKFLOW_TEMPLATE, load_workflow, workflow_steps};
use crate::{REPO_ROOT, command_outside_github};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;

const VERSION: &str = env!("CARGO_PKG_VERSION");

fn script_of(workflow: &str, step_name: &str) -> String {
    let workflow = load_workflow(workflow);
    let step = workflow_steps(&workflow).into_iter().find(|step| step["name"].as_str() == Some(step_name));
    step.and_then(|step| step["run"].as_str()).expect("the step exists").to_owned()
}

fn bash(folder: &Path, script: &str, variables: &[(&str, &str)]) -> Output {
    let mut bash = command_outside_github("bash");
    bash.current_dir(folder).args(["-e", "-o", "pipefail", "-c", script]).envs(variables.iter().copied());
    bash.output().expect("bash is installed")
}

fn succeed(folder: &Path, script: &str, variables: &[(&str, &str)]) -> String {
    let output = bash(folder, script, variables);
    assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Packs each platform of the release workflow into `folder/packed`. The executable starts the tested command.
fn pack_release(folder: &Path) {
    let build = r#"mkdir -p "target/$TARGET/dist" wheel
        printf '#!/bin/sh\nexec "%s" "$@"\n' "$COMMAND" >"target/$TARGET/dist/$PROGRAM"
        chmod +x "target/$TARGET/dist/$PROGRAM"
        touch "wheel/$TARGET.whl"
        cp "$ROOT"/LICENSE-* . && ln -sfn "$ROOT/scenarios/election" scenarios"#;
    let (workflow, pack) = (load_workflow(RELEASE_WORKFLOW), script_of(RELEASE_WORKFLOW, "Try, and pack"));
    let platforms = workflow["jobs"]["build"]["strategy"]["matrix"]["include"].as_vec();
    for platform in platforms.expect("the build has a matrix") {
        let [target, program] = ["target", "program"].map(|key| platform[key].as_str().expect("it is set"));
        let command = env!("CARGO_BIN_EXE_whitewater");
        let variables = |tag| {
            [
                ("TARGET", target),
                ("PROGRAM", program),
                ("GITHUB_REF_NAME", tag),
                ("COMMAND", command),
                ("ROOT", REPO_ROOT),
            ]
        };
        succeed(folder, build, &variables(""));
        assert!(
            !bash(folder, &pack, &variables("v99.0.0")).status.success(),
            "the tag is of another version"
        );
        let tag = concat!("v", env!("CARGO_PKG_VERSION"));
        succeed(folder, &format!("rm -r whitewater-{target}\n{pack}"), &variables(tag));
        let listing =
            succeed(folder, &format!("tar -tf packed/whitewater-{target}.tar.gz | LC_ALL=C sort"), &[]);
        let files = ["", "LICENSE-APACHE", "LICENSE-MIT", program];
        assert_eq!(listing, files.map(|file| format!("whitewater-{target}/{file}\n")).concat());
    }
    succeed(folder, &script_of(RELEASE_WORKFLOW, "Write the checksums"), &[]);
}

#[test]
fn templates_install_a_release_and_reject_a_damaged_one() {
    if crate::tools::skips_without(&["curl", "tar", "gzip"]) {
        return;
    }
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("release");
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).unwrap();
    pack_release(&folder);
    let checksums = fs::read_to_string(folder.join("packed/SHA256SUMS")).unwrap();
    for platform in ["x86_64-unknown-linux", "aarch64-unknown-linux", "apple-darwin", "windows"] {
        for extension in [".tar.gz", ".whl"] {
            let is_listed =
                checksums.lines().any(|line| line.contains(platform) && line.ends_with(extension));
            assert!(is_listed, "no {extension} for {platform} in {checksums}");
        }
    }

    let dockerfile =
        fs::read_to_string(Path::new(REPO_ROOT).join("crates/whitewater/docs/deploy/Dockerfile")).unwrap();
    let docker_script = dockerfile.split_once("\nRUN ").unwrap().1.split_once("\n\n").unwrap().0;
    let downloads = [&script_of(WORKFLOW_TEMPLATE, "Download a release"), docker_script].map(|script| {
        format!("rm -rf user && mkdir user && cd user\n({script})\ninstalled/bin/whitewater --version")
    });
    let address = format!("file://{}/packed", folder.display()).replace(' ', "%20");
    for script in &downloads {
        let output = succeed(&folder, script, &[("RELEASE", &address)]);
        assert!(output.ends_with(&format!("whitewater {VERSION}\n")), "{output}");
    }
    // Trailing zeros leave the archives readable, so only the checksum can notice them.
    succeed(&folder, "truncate --size +512 packed/*.tar.gz", &[]);
    for script in &downloads {
        assert!(!bash(&folder, script, &[("RELEASE", &address)]).status.success(), "{script}");
    }
}
