//! Finds the state of figure 2 among the fields of a Go struct, by their usual names, and writes `Inspect`.

use super::go_names::declared_names;
use super::names::{identifier, words};
use super::subject::SourceFile;
use std::cmp::Reverse;
use std::collections::BTreeMap;

// These names are in the form that `normalize` gives. The likeliest comes first.
const TERM: &str = "currentterm curterm currterm term";
const VOTE: &str = "votedfor votefor votedto voteto votedid vote";
const COMMIT: &str =
    "commitindex committedindex commitedindex lastcommitindex lastcommitted commitlength committed commit";
const LOG: &str = "log logs entries logentries logentry raftlog taillog";
const ROLE: &str =
    "role state status currentrole currentstate currole curstate raftstate serverstate nodestate identity";
const ID: &str = "id me nodeid serverid selfid myid self";

/// A snapshot's index or term has one of these, with a suffix.
const SNAPSHOT_PREFIXES: &str = "lastincluded lastinclude snapshotlastincluded snapshotlastinclude lastsnapshot \
    snapshotlast snaplast lastsnap snapshot snap";

const MAX_DEPTH: usize = 2;

/// A field of a struct, or of a struct within it.
#[derive(Clone)]
struct Field<'a> {
    path: String,
    type_name: &'a str,
}

impl Field<'_> {
    fn depth(&self) -> usize {
        self.path.matches('.').count()
    }

    fn value(&self) -> String {
        format!("rf.{}{}", self.path, if self.type_name.contains("atomic.") { ".Load()" } else { "" })
    }

    fn integer(&self) -> String {
        if self.type_name == "int" { self.value() } else { format!("int({})", self.value()) }
    }
}

pub(super) struct Package<'a> {
    files: Vec<&'a SourceFile>,
    structs: BTreeMap<&'a str, (&'a SourceFile, Vec<Field<'a>>)>,
}

impl<'a> Package<'a> {
    pub(super) fn new(files: impl Iterator<Item = &'a SourceFile>) -> Self {
        let (files, mut structs) = (Vec::from_iter(files), BTreeMap::new());
        for file in &files {
            for declaration in file.text.split("\ntype ").skip(1) {
                let name = identifier(declaration);
                let rest = declaration[name.len()..].trim_start().strip_prefix("struct");
                if let Some(body) = rest.and_then(|rest| rest.trim_start().strip_prefix('{')) {
                    structs.insert(name, (*file, parse_fields(body)));
                }
            }
        }
        Self { files, structs }
    }

    pub(super) fn file_of(&self, name: &str) -> Option<&'a SourceFile> {
        self.structs.get(name).map(|(file, _)| *file)
    }

    /// The struct that holds most of a Raft's state, and most directly.
    pub(super) fn raft_type(&self) -> Option<&'a str> {
        let mentions_votes = |file: &&SourceFile| normalize(&file.text).contains("vote");
        if !self.files.iter().any(mentions_votes) {
            return None;
        }
        let candidates = self.structs.keys().filter_map(|name| {
            let fields = self.fields(name);
            let found = [TERM, VOTE, COMMIT, LOG, ROLE].map(|names| find(&fields, names));
            let depths = Vec::from_iter(found.iter().flatten().map(|field| field.depth()));
            // Messages and saved states have some of these too.
            let is_node = depths.len() >= 3 && found[4].is_some() || depths.len() >= 4;
            let has_methods = self.files.iter().any(|file| file.text.contains(&format!(" *{name}) ")));
            let rank = (depths.len(), Reverse(depths.iter().sum::<usize>()), self.structs[name].1.len());
            (is_node && has_methods).then_some((rank, *name))
        });
        candidates.max().map(|(_, name)| name)
    }

    /// The fields that are not structs of this package, the outer ones first.
    fn fields(&self, name: &str) -> Vec<Field<'a>> {
        let inner = |name: &str| self.structs.get(name.trim_start_matches('*')).map(|(_, fields)| fields);
        let (mut level, mut fields) = (inner(name).cloned().unwrap_or_default(), Vec::new());
        for _ in 0..=MAX_DEPTH {
            for field in std::mem::take(&mut level) {
                match inner(field.type_name) {
                    Some(children) => level.extend(
                        children
                            .iter()
                            .map(|child| Field { path: format!("{}.{}", field.path, child.path), ..*child }),
                    ),
                    None => fields.push(field),
                }
            }
        }
        fields
    }

    /// The statements that fill in `v`. Each value that was not found gets one that panics.
    pub(super) fn inspect_body(&self, name: &str, is_lab: bool) -> String {
        let fields = self.fields(name);
        let (lists, fields): (Vec<_>, Vec<_>) =
            fields.into_iter().partition(|field| self.element(field).is_some());
        let (role, log) = (find(&fields, ROLE), find(&lists, LOG));
        let mut values = vec![
            ("Leader", role.and_then(|role| self.role_test(role, "leader"))),
            ("Candidate", role.and_then(|role| self.role_test(role, "candidate"))),
            ("Term", find(&fields, TERM).map(Field::integer)),
            ("VotedFor", find(&fields, VOTE).map(Field::value)),
            ("CommitIndex", find(&fields, COMMIT).map(Field::integer)),
            ("Log", log.map(Field::value)),
        ];
        if !is_lab {
            values.push(("ID", find(&fields, ID).map(Field::value)));
        } else if self.takes_snapshots() {
            let index = self.snapshot_value(&fields, log, "index");
            // Without the index, nothing suggests that the first entry stands for the snapshot.
            let term = self.snapshot_value(&fields, log.filter(|_| index.is_some()), "term");
            values.extend([("SnapshotIndex", index), ("SnapshotTerm", term)]);
        }
        let lines = values.into_iter().map(|(name, value)| match value {
            // Some logs are empty until their first snapshot.
            Some(value) if value.contains("[0]") => {
                let log = log.map(Field::value).unwrap_or_default();
                format!("if len({log}) > 0 {{\n\t\t\t\tv.{name} = {value}\n\t\t\t}}")
            }
            Some(value) => format!("v.{name} = {value}"),
            None => format!("panic(\"TODO: set v.{name} in Inspect\")"),
        });
        Vec::from_iter(lines).join("\n\t\t\t")
    }

    /// The type of the elements, if the field is a slice.
    fn element(&self, field: &Field<'a>) -> Option<&'a str> {
        let declaration = format!("\ntype {} []", field.type_name);
        let named = || self.files.iter().find_map(|file| Some(file.text.split_once(&declaration)?.1));
        field.type_name.strip_prefix("[]").or_else(named).map(|rest| identifier(rest.trim_start_matches('*')))
    }

    /// Prefers what the code itself assigns to the field or compares it with, which may be a string.
    fn role_test(&self, field: &Field<'_>, role: &str) -> Option<String> {
        let name = field.path.rsplit('.').next()?;
        let declared = Vec::from_iter(self.files.iter().flat_map(|file| declared_names(&file.text)));
        let lines = self.files.iter().flat_map(|file| file.text.lines());
        let used = lines.filter_map(|line| {
            let rest = line.split("//").next()?.split_once(&format!(".{name} "))?.1;
            let operand = rest.strip_prefix(['=', '!'])?.split([' ', ')', ',', ';']).nth(1)?;
            (operand.starts_with('"') || declared.contains(&operand)).then_some(operand)
        });
        let is_role = |name: &&str| {
            let rest = normalize(name).replacen(role, "", 1);
            rest != normalize(name)
                && !self.structs.contains_key(name)
                && ["role", "state", "status", "raft", "node", "server"]
                    .iter()
                    .fold(rest, |rest, word| rest.replace(word, ""))
                    .len()
                    <= 1
        };
        let mut constants = used
            .filter(|name| normalize(name).contains(role))
            .chain(declared.iter().copied().filter(is_role));
        let constant = constants.next()?;
        Some(if field.type_name.contains("atomic.Int") || field.type_name.ends_with("int32") {
            format!("{} == int({constant})", field.integer())
        } else {
            format!("{} == {constant}", field.value())
        })
    }

    /// The course's skeleton has this method without a body.
    fn takes_snapshots(&self) -> bool {
        let bodies = self
            .files
            .iter()
            .filter_map(|file| file.text.split_once("Raft) Snapshot(")?.1.split("\n}").next());
        bodies
            .flat_map(|body| body.lines().skip(1))
            .any(|line| words(line.split("//").next().unwrap_or_default()).next().is_some())
    }

    /// `part` is `index` or `term`. Without a field for it, the first entry stands for the snapshot.
    fn snapshot_value(&self, fields: &[Field<'_>], log: Option<&Field<'a>>, part: &str) -> Option<String> {
        let names = Vec::from_iter(SNAPSHOT_PREFIXES.split(' ').map(|prefix| format!("{prefix}{part}")));
        if let Some(field) = find(fields, &names.join(" ")) {
            return Some(field.integer());
        }
        let entry = self.fields(self.element(log?)?);
        let field = find(&entry, &format!("{part} log{part} command{part}"))?;
        Some(Field { path: format!("{}[0].{}", log?.path, field.path), ..*field }.integer())
    }
}

fn normalize(name: &str) -> String {
    name.to_lowercase().replace('_', "").replace("idx", "index")
}

fn find<'f, 'a>(fields: &'f [Field<'a>], names: &str) -> Option<&'f Field<'a>> {
    let ranked = fields.iter().filter_map(|field| {
        let own = normalize(field.path.rsplit('.').next()?);
        Some(((field.depth(), names.split(' ').position(|name| name == own)?), field))
    });
    ranked.min_by_key(|(rank, _)| *rank).map(|(_, field)| field)
}

/// `body` follows the opening brace. The fields of an anonymous struct within it are omitted.
fn parse_fields(body: &str) -> Vec<Field<'_>> {
    let (mut fields, mut depth) = (Vec::new(), 1);
    for line in body.lines().flat_map(|line| line.split(['/', '`']).next().unwrap_or_default().split(';')) {
        let tokens = Vec::from_iter(line.split_whitespace());
        if let (1, Some(last)) = (depth, tokens.iter().position(|token| !token.ends_with(','))) {
            // An embedded field has only its type.
            let type_name = tokens.get(last + 1).unwrap_or(&tokens[last]);
            let names = tokens[..=last].iter().map(|name| name.trim_matches([',', '*']));
            let names = names.filter(|name| identifier(name) == *name);
            fields.extend(names.map(|name| Field { path: name.to_owned(), type_name }));
        }
        depth = (depth + line.matches('{').count()).saturating_sub(line.matches('}').count());
        if depth == 0 {
            break;
        }
    }
    fields
}
