//! Finds the items that were renamed since a release, so that signatures can be compared under the released names.

use crate::listing::{CrateApi, Listing, is_in_path};
use std::collections::{BTreeMap, BTreeSet};

/// The released name of each renamed item, by each of its paths today.
///
/// Names alone would not do, because several released types can share one.
#[derive(Debug, Default)]
pub(crate) struct Renames(BTreeMap<String, String>);

/// One item of today's API.
#[derive(Default)]
struct Item {
    public_paths: Vec<String>,
    released_names: BTreeSet<String>,
}

impl Renames {
    /// Resolves each released path in today's API. All crates are needed at once, because their signatures mention
    /// each other's types.
    pub(crate) fn between<'a>(crates: impl IntoIterator<Item = (&'a Listing, &'a CrateApi)>) -> Self {
        let mut items: BTreeMap<String, Item> = BTreeMap::new();
        for (released, current) in crates {
            for (path, definition) in current.definitions() {
                let item = items.entry(definition).or_default();
                if released.has_path(&path) {
                    item.released_names.insert(last_segment(&path).to_owned());
                }
                item.public_paths.push(path);
            }
        }
        let mut renames = BTreeMap::new();
        for (definition, Item { released_names, public_paths }) in items {
            // An item that a release already had under today's name is not renamed, whatever its aliases are.
            let is_renamed = !released_names.contains(last_segment(&definition));
            if let Some(name) = released_names.first().filter(|_| is_renamed) {
                renames.extend(public_paths.into_iter().chain([definition]).map(|path| (path, name.clone())));
            }
        }
        Self(renames)
    }

    /// Replaces the name of each renamed item in a declaration. A declaration names an item of its own crate by a
    /// public path, and one of another crate by the defining path.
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
