//! Finds the items that were renamed since a release, so that signatures can be compared under the released names.

use crate::listing::{CrateApi, Listing, is_in_path};
use std::collections::{BTreeMap, BTreeSet};

/// The released name of each renamed item, by the path that defines it today.
///
/// Names alone would not do, because several released types can share one.
#[derive(Debug, Default)]
pub(crate) struct Renames(BTreeMap<String, String>);

impl Renames {
    /// Resolves each released path in today's API. All crates are needed at once, because their signatures mention
    /// each other's types.
    pub(crate) fn between<'a>(crates: impl IntoIterator<Item = (&'a Listing, &'a CrateApi)>) -> Self {
        let mut released_names: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for (released, current) in crates {
            for (path, definition) in current.definitions().filter(|(path, _)| released.has_path(path)) {
                released_names.entry(definition).or_default().insert(last_segment(&path).to_owned());
            }
        }
        // An item that a release already had under today's name is not renamed, whatever its aliases are.
        released_names.retain(|definition, names| !names.contains(last_segment(definition)));
        let first =
            |(definition, mut names): (String, BTreeSet<String>)| Some((definition, names.pop_first()?));
        Self(released_names.into_iter().filter_map(first).collect())
    }

    /// Replaces the name of each renamed item in a declaration. Declarations spell out defining paths.
    pub(crate) fn apply(&self, text: &str) -> String {
        let rename = |word: &str| {
            let mut path = String::new();
            let mut renamed = String::new();
            for segment in word.split_inclusive("::") {
                let name = segment.trim_end_matches(|c: char| c == ':' || !is_in_path(c));
                renamed += self.0.get(&format!("{path}{name}")).map_or(name, String::as_str);
                renamed += &segment[name.len()..];
                path += segment;
            }
            renamed
        };
        text.split_inclusive(|c| !is_in_path(c)).map(rename).collect()
    }
}

fn last_segment(path: &str) -> &str {
    path.rsplit("::").next().unwrap_or(path)
}
