//! Checks that the sample reports in `reports/samples` match what the CLI currently generates.
//! `make samples` regenerates the samples.
//!
//! The HTML page and the exports of a single run are compared byte for byte. This is reliable
//! because the run is deterministic, and compression depends only on the library version pinned in
//! `Cargo.lock`. The template and the embedded data of a page are compared separately, so that a
//! failure shows which of the two changed. Generating the data of the campaign page takes half a
//! minute, so only the template of that page is compared.

#![expect(clippy::unwrap_used, reason = "whatever goes wrong here fails a test")]

use crate::common::{path_str, stderr, temp_dir};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const REPO_ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// Runs the CLI from the repository root, as `make samples` does, with its output going to `file`.
/// Returns the contents of the file.
fn generate_sample(args: &[&str], file: &Path) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_whitewater"));
    let output = command.current_dir(REPO_ROOT).args(args).args(["-o", path_str(file)]).output().unwrap();
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    fs::read_to_string(file).unwrap()
}

fn read_sample(file_name: &str) -> String {
    fs::read_to_string(PathBuf::from(REPO_ROOT).join("reports/samples").join(file_name)).unwrap()
}

/// Asserts that two texts are equal, and shows the first differing line if they are not.
fn assert_matches_sample(file_name: &str, sample: &str, actual: &str) {
    if sample == actual {
        return;
    }
    let first_diff = sample.lines().zip(actual.lines()).position(|(sample, actual)| sample != actual);
    let diff_line_index = first_diff.unwrap_or_else(|| sample.lines().count().min(actual.lines().count()));
    let excerpt =
        |text: &str| text.lines().nth(diff_line_index).unwrap_or("").chars().take(200).collect::<String>();
    panic!(
        "reports/samples/{file_name} is not what is made now, from line {} on; `make samples` makes it again\nsample {}\nnow    {}",
        diff_line_index + 1,
        excerpt(sample),
        excerpt(actual)
    );
}

#[test]
fn checked_in_sample_reports_of_figure_8_are_up_to_date() {
    let folder = temp_dir("samples");
    for (subcommand, file_name) in [
        (&["report"][..], "figure-8.html"),
        (&["export", "chrome-trace"], "figure-8.trace.json"),
        (&["export", "ndjson"], "figure-8.ndjson"),
        (&["export", "svg"], "figure-8.svg"),
        (&["export", "mermaid"], "figure-8.mermaid"),
    ] {
        let figure_8_args = ["scenarios/paper/figure-8.json", "--bug", "commits-older-term"];
        let actual = generate_sample(&[subcommand, &figure_8_args].concat(), &folder.join(file_name));
        let ((template, data), (generated_template, generated_data)) =
            (split_template_and_data(&read_sample(file_name)), split_template_and_data(&actual));
        assert_matches_sample(file_name, &template, &generated_template);
        assert_matches_sample(&format!("{file_name} (its data)"), &data, &generated_data);
    }
}

/// Splits an HTML report into its fixed template and the run-specific data that was inserted into
/// the template. For a file in any other format, the data is empty.
fn split_template_and_data(page: &str) -> (String, String) {
    let (mut template, mut data) = (page.to_owned(), String::new());
    for (open_tag, close_tag) in [
        ("<title>", "</title>"),
        ("<h1>", "</h1>"),
        ("<pre id=\"text\">", "</pre>"),
        ("<script type=\"text/plain\" id=\"data\">", "</script>"),
    ] {
        let Some(data_start) = template.find(open_tag).map(|offset| offset + open_tag.len()) else {
            continue;
        };
        let data_end = data_start + template[data_start..].find(close_tag).unwrap();
        data += &template[data_start..data_end];
        data.push('\n');
        template.replace_range(data_start..data_end, "");
    }
    (template, data)
}

#[test]
fn checked_in_campaign_report_uses_the_current_html_template() {
    let folder = temp_dir("samples-campaign");
    fs::copy(PathBuf::from(REPO_ROOT).join("reports/zoo.json"), folder.join("zoo.json")).unwrap();
    let actual = generate_sample(&["report", path_str(&folder)], &folder.join("campaign.html"));
    assert_matches_sample(
        "campaign.html",
        &split_template_and_data(&read_sample("campaign.html")).0,
        &split_template_and_data(&actual).0,
    );
}
