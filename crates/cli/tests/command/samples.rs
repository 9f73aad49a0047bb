//! The files in `reports/samples` match the command's current output. `make samples` regenerates
//! them.
//!
//! The run's page and exports are compared byte for byte: the run is deterministic, and compression
//! depends only on the library version pinned in `Cargo.lock`. A page's template and data are
//! compared separately, so that a failure shows which changed. The campaign page's data takes half
//! a minute to generate, so only its template is compared.

#![expect(clippy::unwrap_used, reason = "whatever goes wrong here fails a test")]

use crate::common::{path_str, stderr, temp_dir};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// Runs the command from the repository root, as `make` does, and returns the file that it wrote.
fn generate(args: &[&str], file: &Path) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_whitewater"));
    let output = command.current_dir(ROOT).args(args).args(["-o", path_str(file)]).output().unwrap();
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    fs::read_to_string(file).unwrap()
}

fn read_sample(name: &str) -> String {
    fs::read_to_string(PathBuf::from(ROOT).join("reports/samples").join(name)).unwrap()
}

/// Asserts that two texts are equal, and shows the first differing line if they are not.
fn assert_same(name: &str, sample: &str, actual: &str) {
    if sample == actual {
        return;
    }
    let first_diff = sample.lines().zip(actual.lines()).position(|(sample, actual)| sample != actual);
    let line = first_diff.unwrap_or_else(|| sample.lines().count().min(actual.lines().count()));
    let excerpt = |text: &str| text.lines().nth(line).unwrap_or("").chars().take(200).collect::<String>();
    panic!(
        "reports/samples/{name} is not what is made now, from line {} on; `make samples` makes it again\nsample {}\nnow    {}",
        line + 1,
        excerpt(sample),
        excerpt(actual)
    );
}

#[test]
fn run_samples_are_up_to_date() {
    let folder = temp_dir("samples");
    for (subcommand, name) in [
        (&["report"][..], "figure-8.html"),
        (&["export", "chrome-trace"], "figure-8.trace.json"),
        (&["export", "ndjson"], "figure-8.ndjson"),
        (&["export", "svg"], "figure-8.svg"),
        (&["export", "mermaid"], "figure-8.mermaid"),
    ] {
        let figure_8 = ["scenarios/paper/figure-8.json", "--bug", "commits-older-term"];
        let actual = generate(&[subcommand, &figure_8].concat(), &folder.join(name));
        let ((template, data), (new_template, new_data)) =
            (split_page(&read_sample(name)), split_page(&actual));
        assert_same(name, &template, &new_template);
        assert_same(&format!("{name} (its data)"), &data, &new_data);
    }
}

/// Splits a page into its template and the data inserted between the known tags. Other files have
/// no data.
fn split_page(page: &str) -> (String, String) {
    let (mut template, mut data) = (page.to_owned(), String::new());
    for (open_tag, close_tag) in [
        ("<title>", "</title>"),
        ("<h1>", "</h1>"),
        ("<pre id=\"text\">", "</pre>"),
        ("<script type=\"text/plain\" id=\"data\">", "</script>"),
    ] {
        let Some(from) = template.find(open_tag).map(|offset| offset + open_tag.len()) else { continue };
        let to = from + template[from..].find(close_tag).unwrap();
        data += &template[from..to];
        data.push('\n');
        template.replace_range(from..to, "");
    }
    (template, data)
}

#[test]
fn campaign_sample_uses_the_current_template() {
    let folder = temp_dir("samples-campaign");
    fs::copy(PathBuf::from(ROOT).join("reports/zoo.json"), folder.join("zoo.json")).unwrap();
    let actual = generate(&["report", path_str(&folder)], &folder.join("campaign.html"));
    assert_same("campaign.html", &split_page(&read_sample("campaign.html")).0, &split_page(&actual).0);
}
