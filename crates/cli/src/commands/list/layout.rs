//! Lays out the long lists for a terminal: only the names in groups, or each item in detail.

use crate::help::wrap_after;
use textwrap::core::display_width;
use whitewater_report::format::printable;
use whitewater_report::list::Item;

const WIDTH: usize = 80;

/// The folders of built-in scenarios that a new user looks for first.
const COMMON_FOLDERS: [&str; 8] = [
    "election/",
    "partition/",
    "process/",
    "replication/",
    "membership/",
    "leadership/",
    "measure/",
    "campaign/",
];

/// One row for each label, with its text wrapped beside it.
pub(super) fn rows(rows: &[(&str, impl AsRef<str>)]) -> String {
    let width = rows.iter().map(|(label, _)| display_width(label)).max().unwrap_or(0);
    rows.iter()
        .map(|(label, text)| {
            wrap_after(&format!("{:width$}  ", printable(label)), &printable(text.as_ref()), WIDTH) + "\n"
        })
        .collect()
}

fn name_of(item: &Item) -> &str {
    if item.shown.is_empty() { &item.name } else { &item.shown }
}

pub(super) fn by_folder(scenarios: &[Item]) -> String {
    let mut folders: Vec<(&str, String)> = Vec::new();
    for path in scenarios.iter().map(name_of) {
        let (folder, name) = path.split_at(path.rfind('/').map_or(0, |slash| slash + 1));
        match folders.iter_mut().find(|(other, _)| *other == folder) {
            Some((_, names)) => *names += &format!(", {name}"),
            None => folders.push((folder, name.to_owned())),
        }
    }
    folders.sort_by_key(|(folder, _)| {
        COMMON_FOLDERS.iter().position(|common| common == folder).unwrap_or(usize::MAX)
    });
    rows(&folders) + "\nFor descriptions, add a folder, a name or -v.\n"
}

pub(super) fn in_detail(items: &[Item]) -> String {
    let mut text = String::new();
    for item in items {
        text += &format!("{}\n", printable(name_of(item)));
        for paragraph in [&item.about, &item.example].into_iter().filter(|paragraph| !paragraph.is_empty()) {
            text += &(wrap_after("    ", &printable(paragraph), WIDTH) + "\n");
        }
    }
    text
}
