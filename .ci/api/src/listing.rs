//! The output of `public-api`, in a form that stays the same when a private module moves.

use crate::renames::Renames;
use public_api::{Builder, PublicApi, PublicItem};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::path::Path;
use std::{fmt, fs};

/// Traits that depend on the compiler or that stable code cannot name.
const IGNORED_TRAITS: [&str; 4] = ["Freeze", "UnsafeUnpin", "StructuralPartialEq", "TrivialClone"];

/// How the line with the traits of a type begins.
const TRAITS: &str = "implements ";

/// Pairs of a public path and a declaration that belongs to it.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Listing(BTreeSet<(String, String)>);

/// The public API of one crate today.
pub(crate) struct CrateApi {
    name: String,
    api: PublicApi,
    document: Value,
}

impl CrateApi {
    pub(crate) fn from_rustdoc(json: &Path) -> Result<Self, Box<dyn Error>> {
        Ok(Self {
            name: json.file_stem().unwrap_or_default().to_string_lossy().into_owned(),
            api: Builder::from_rustdoc_json(json).omit_blanket_impls(true).build()?,
            document: serde_json::from_str(&fs::read_to_string(json)?)?,
        })
    }

    /// The public path of each item, with the path that defines it. An item with aliases occurs several times.
    pub(crate) fn definitions(&self) -> impl Iterator<Item = (String, String)> {
        self.exports().filter_map(|(path, item)| Some((path, self.defining_path(&item.id().0.into())?)))
    }

    fn raw(&self, id: u32) -> &Value {
        &self.document["index"][id.to_string()]
    }

    fn defining_path(&self, id: &Value) -> Option<String> {
        let parts = self.document["paths"][id.to_string()]["path"].as_array()?;
        Some(Vec::from_iter(parts.iter().filter_map(Value::as_str)).join("::"))
    }

    /// The type, trait or `impl` block that contains an item.
    fn owner(&self, item: &PublicItem) -> Option<u32> {
        item.parent_id().map(|parent| parent.0).filter(|parent| !is_namespace(self.raw(*parent)))
    }

    /// The items of the modules, except those of `internal` modules, which are not promised.
    fn exports(&self) -> impl Iterator<Item = (String, &PublicItem)> {
        let items = self.api.items().filter(|item| self.owner(item).is_none());
        let exports = items.filter_map(|item| Some((public_path(&item.to_string(), &self.name)?, item)));
        exports.filter(|(path, _)| path.split("::").all(|part| part != "internal"))
    }

    /// The listing, with each renamed type under the name that it had in a release.
    pub(crate) fn listing(&self, renames: &Renames) -> Listing {
        let raw = |id: u32| self.raw(id);
        let released_name = |id: &Value| Some(without_modules(&renames.apply(&self.defining_path(id)?)));
        let mut children: BTreeMap<u32, Vec<&PublicItem>> = BTreeMap::new();
        for item in self.api.items() {
            self.owner(item).into_iter().for_each(|owner| children.entry(owner).or_default().push(item));
        }
        let (mut open, mut lines) = (Vec::from_iter(self.exports()), BTreeSet::new());
        while let Some((path, item)) = open.pop() {
            let (described, text) = (raw(item.id().0), renames.apply(&item.to_string()));
            let trait_name = released_name(&described["inner"]["impl"]["trait"]["id"]);
            // Variants are never renamed, and their paths include their enum.
            let name = match described["inner"]["variant"].is_null() {
                true => released_name(&described["id"]),
                false => described["name"].as_str().map(str::to_owned),
            };
            let members = name.and_then(|name| closed_set(&name, described, &self.document["index"]));
            let own = declaration(&text, described, trait_name.as_deref()).into_iter().chain(members);
            lines.extend(own.map(|line| (path.clone(), line)));
            // A trait fixes the signatures of its methods, but not its associated types.
            let is_trait_impl = !described["inner"]["impl"]["trait"].is_null();
            let members = children.get(&item.id().0).into_iter().flatten();
            let members =
                members.filter(|member| !is_trait_impl || raw(member.id().0)["inner"]["function"].is_null());
            open.extend(members.map(|member| (path.clone(), *member)));
        }
        Listing(lines)
    }
}

impl Listing {
    /// Reads what `Display` writes.
    pub(crate) fn parse(text: &str) -> Self {
        let (mut lines, mut path) = (BTreeSet::new(), "");
        for line in text.lines() {
            match (line.starts_with(' '), line.trim().strip_prefix(TRAITS)) {
                (false, _) => path = line,
                (true, None) => _ = lines.insert((path.to_owned(), with_sorted_bounds(line.trim()))),
                (true, Some(all)) => {
                    lines.extend(all.split(' ').map(|one| (path.to_owned(), format!("{TRAITS}{one}"))))
                }
            }
        }
        Self(lines)
    }

    pub(crate) fn has_path(&self, path: &str) -> bool {
        let first = self.0.range((path.to_owned(), String::new())..).next();
        first.is_some_and(|(listed, _)| listed == path)
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn missing_from<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a (String, String)> {
        self.0.difference(&other.0)
    }
}

impl fmt::Display for Listing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines: Vec<_> = self.0.iter().collect();
        for item in lines.chunk_by(|a, b| a.0 == b.0) {
            writeln!(f, "{}", item[0].0)?;
            item.iter()
                .filter(|(_, line)| !line.starts_with(TRAITS))
                .try_for_each(|(_, line)| writeln!(f, "  {line}"))?;
            let traits: Vec<&str> = item.iter().filter_map(|(_, line)| line.strip_prefix(TRAITS)).collect();
            if !traits.is_empty() {
                writeln!(f, "  {TRAITS}{}", traits.join(" "))?;
            }
        }
        Ok(())
    }
}

fn is_namespace(item: &Value) -> bool {
    !item["inner"]["module"].is_null() || !item["inner"]["use"].is_null()
}

pub(crate) fn is_in_path(c: char) -> bool {
    c.is_alphanumeric() || c == '_' || c == ':'
}

/// The path that a declaration in a module declares.
fn public_path(text: &str, crate_name: &str) -> Option<String> {
    let path = text.split(|c| !is_in_path(c)).find(|word| word.starts_with(crate_name))?;
    Some(path.trim_end_matches(':').to_owned())
}

/// Removes the modules from every path. Signatures name a type by the module that defines it, which may be private.
fn without_modules(text: &str) -> String {
    let shorten = |word: &str| {
        let is_module = |part: &&str| part.ends_with("::") && part.starts_with(char::is_lowercase);
        word.split_inclusive("::").filter(|part| !is_module(part)).collect::<String>()
    };
    text.split_inclusive(|c| !is_in_path(c)).map(shorten).collect()
}

/// Sorts the `where` clause. For an auto trait, its order follows that of the type's private fields.
fn with_sorted_bounds(text: &str) -> String {
    let Some((head, clause)) = text.split_once(" where ") else { return text.to_owned() };
    let (mut depth, mut previous) = (0, ' ');
    let is_separator = |c: char| {
        match c {
            '<' | '(' => depth += 1,
            '>' if previous == '-' => {}
            '>' | ')' => depth -= 1,
            _ => {}
        }
        previous = c;
        c == ',' && depth == 0
    };
    let mut bounds = Vec::from_iter(clause.split(is_separator).map(str::trim));
    bounds.sort_unstable();
    format!("{head} where {}", bounds.join(", "))
}

/// The line for a declaration, unless nothing can depend on it.
fn declaration(text: &str, item: &Value, trait_name: Option<&str>) -> Option<String> {
    let (text, block) = (with_sorted_bounds(&without_modules(text)), &item["inner"]["impl"]);
    if block.is_null() {
        // A method does not change when its block names a lifetime.
        return Some(text.replace("<'a>::", "<'_>::"));
    }
    // An inherent block matters only for its bounds.
    let Some(name) = trait_name else { return text.contains(':').then_some(text) };
    let is_plain = text.contains(&format!(" {name} for "))
        && !text.contains([':', '&'])
        && !block["for"]["resolved_path"].is_null();
    let line = if is_plain { format!("{TRAITS}{name}") } else { text };
    (block["is_negative"] != true && !IGNORED_TRAITS.contains(&name)).then_some(line)
}

/// The line with all members of an item to which none may be added.
fn closed_set(name: &str, item: &Value, index: &Value) -> Option<String> {
    if item["attrs"].as_array()?.iter().any(|attribute| attribute == "non_exhaustive") {
        return None;
    }
    let (kind, inner) = item["inner"].as_object()?.iter().next()?;
    let shape = &inner["kind"][if kind == "struct" { "plain" } else { "struct" }];
    let (what, ids) = match kind.as_str() {
        "enum" if inner["has_stripped_variants"] == false => ("variants", &inner["variants"]),
        "struct" if inner["kind"] == "unit" => return Some("is a unit struct".to_owned()),
        "struct" | "variant" if shape["has_stripped_fields"] == false => ("fields", &shape["fields"]),
        "trait" if inner["is_dyn_compatible"] == true => ("required items of dyn", &inner["items"]),
        "trait" => ("required items", &inner["items"]),
        _ => return None,
    };
    let has_default =
        |member: &Value| member["function"]["has_body"] == true || !member["assoc_const"]["value"].is_null();
    let members = ids.as_array()?.iter().map(|id| &index[id.to_string()]);
    let mut names: Vec<&str> =
        members.filter(|one| !has_default(&one["inner"])).filter_map(|one| one["name"].as_str()).collect();
    // The order of variants decides their discriminants.
    if kind != "enum" {
        names.sort_unstable();
    }
    Some(format!("all {what} {name} {{ {} }}", names.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    const RELEASED: &str = "
        pub mod a { #[derive(Clone)] pub enum Act { Crash, Cut { from: u8 } } pub fn f(act: Act) {} }
        pub struct Plan { pub seed: u64 }
        #[non_exhaustive] pub enum Open { One }
        pub struct Opaque { hidden: u8 }
        pub struct Pair<A, B> { a: A, b: B }
        impl Opaque { pub fn get(&self) -> u32 { 0 } }
        pub trait System { fn start(&self); }";

    fn api(source: &str) -> CrateApi {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("sample.rs"), source).unwrap();
        let mut rustdoc = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/rustdoc-json"));
        assert!(
            rustdoc.args(["sample.rs", "--edition=2024"]).current_dir(&folder).status().unwrap().success()
        );
        CrateApi::from_rustdoc(&folder.path().join("doc/sample.json")).unwrap()
    }

    fn release(source: &str) -> Listing {
        Listing::parse(&api(source).listing(&Renames::default()).to_string())
    }

    /// The released declarations that `changed` no longer has.
    fn breaks(released: &Listing, changed: &str) -> Vec<(String, String)> {
        let changed = api(changed);
        let current = changed.listing(&Renames::between([(released, &changed)]));
        released.missing_from(&current).cloned().collect()
    }

    #[test]
    fn breaks_are_rejected_and_compatible_changes_are_not() {
        let released = release(RELEASED);
        for (from, to, is_break) in [
            ("Crash,", "Crash, Jump,", true),
            ("from: u8", "from: u8, to: u8", true),
            ("pub seed: u64", "pub seed: u64, pub more: u8", true),
            ("pub seed: u64", "pub seed: u64, more: u8", true),
            ("pub struct Plan", "#[non_exhaustive] pub struct Plan", true),
            ("#[derive(Clone)]", "", true),
            ("hidden: u8", "hidden: std::rc::Rc<u8>", true),
            ("-> u32", "-> u64", true),
            ("pub mod a", "pub mod b", true),
            ("fn start(&self);", "fn start(&self); fn stop(&self);", true),
            ("fn start(&self);", "fn start(&self); fn stop(&self) {}", false),
            ("fn start(&self);", "fn start(&self); fn size() {}", true),
            ("a: A, b: B", "b: B, a: A", false),
            ("a: A, b: B", "a: std::sync::Arc<A>, b: B", true),
            ("One", "One, Two", false),
            ("hidden: u8", "hidden: u8, pub more: u8", false),
            ("act: Act", "action: Act", false),
            ("pub mod a", "pub use b as a; pub mod b", false),
        ] {
            let breaks = breaks(&released, &RELEASED.replace(from, to));
            assert_eq!(!breaks.is_empty(), is_break, "{to}: {breaks:?}");
        }
    }

    #[test]
    fn renamed_types_need_a_re_export_and_are_compared_by_identity() {
        let released = "
            pub mod a { pub struct How(pub u8); pub enum Act { Cut { from: u8 } } pub trait Look {} }
            pub mod b { pub struct How { pub n: u8 } impl crate::a::Look for How {} }
            pub fn run(_: a::How, _: b::How) -> a::Act { loop {} }";
        let renamed = "
            mod private { pub enum Action { Cut { from: u8 } } }
            pub mod a {
                pub struct Run(pub u8); pub use crate::private::Action; pub trait Observe {}
                #[doc(hidden)] pub use Run as How; pub use Action as Act; pub use Observe as Look;
            }
            pub mod b { pub struct Fuzz { pub n: u8 } impl crate::a::Observe for Fuzz {} pub use Fuzz as How; }
            pub fn run(_: a::Run, _: b::Fuzz) -> a::Action { loop {} }";
        let released = release(released);
        assert_eq!(breaks(&released, renamed), []);
        for (from, to) in [
            ("pub use Fuzz as How;", ""),
            ("pub use Run as How;", "pub type How = Run;"),
            ("pub use Action as Act;", "pub type Act = Action;"),
            ("pub use Fuzz as How;", "pub struct How { pub n: u8 } impl crate::a::Observe for How {}"),
            ("from: u8 }", "from: u8 }, Jump"),
        ] {
            assert_ne!(breaks(&released, &renamed.replace(from, to)), [], "{from} replaced by {to}");
        }
    }

    #[test]
    fn internal_modules_are_not_promised() {
        let released = release("pub fn f() {} pub mod internal { pub fn g() {} }");
        assert_eq!(breaks(&released, "pub fn f() {}"), []);
    }
}
