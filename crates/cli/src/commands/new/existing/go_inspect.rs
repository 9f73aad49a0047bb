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
    /// The structs on the path that can be nil, the outermost first.
    pointers: Vec<Pointer<'a>>,
}

#[derive(Clone)]
struct Pointer<'a> {
    path: String,
    target_type: &'a str,
}

/// An expression, and the conditions under which it does not panic.
struct Value {
    code: String,
    guards: Vec<String>,
}

impl Value {
    fn map(self, change: impl FnOnce(String) -> String) -> Self {
        Self { code: change(self.code), ..self }
    }

    fn assign_to(&self, name: &str) -> String {
        let assignment = format!("v.{name} = {}", self.code);
        if self.guards.is_empty() {
            return assignment;
        }
        format!("if {} {{\n\t\t\t\t{assignment}\n\t\t\t}}", self.guards.join(" && "))
    }
}

impl<'a> Field<'a> {
    fn child(&self, child: &Self) -> Self {
        let mut pointers = self.pointers.clone();
        if let Some(target_type) = self.type_name.strip_prefix('*') {
            pointers.push(Pointer { path: self.path.clone(), target_type });
        }
        Self { path: format!("{}.{}", self.path, child.path), type_name: child.type_name, pointers }
    }

    fn depth(&self) -> usize {
        self.path.matches('.').count()
    }

    /// Returns false for a field that only has the name of a number, such as a channel `commit`.
    fn may_be_integer(&self) -> bool {
        let type_name = self.type_name.trim_start_matches('*');
        let others = ["chan", "func", "map", "struct", "interface", "any", "bool", "string", "sync", ""];
        !others.contains(&identifier(type_name))
    }

    /// The field as it is, which the kits accept for a node's name even if it is a pointer.
    fn raw_value(&self) -> Value {
        if self.type_name.contains("atomic.") {
            return self.value();
        }
        Value { code: format!("rf.{}", self.path), guards: self.guards() }
    }

    fn guards(&self) -> Vec<String> {
        self.pointers.iter().map(|pointer| format!("rf.{} != nil", pointer.path)).collect()
    }

    fn value(&self) -> Value {
        let mut code = format!("rf.{}", self.path);
        let mut guards = self.guards();
        let is_pointer = self.type_name.starts_with('*');
        if is_pointer {
            guards.push(format!("{code} != nil"));
        }
        if self.type_name.contains("atomic.") {
            code += ".Load()";
        } else if is_pointer {
            code.insert(0, '*');
        }
        Value { code, guards }
    }

    fn integer(&self) -> Value {
        let is_int = self.type_name.trim_start_matches('*') == "int";
        self.value().map(|code| if is_int { code } else { format!("int({code})") })
    }

    /// The field's zero value, if it is behind a pointer. The name of its type could need an import.
    fn zero_value(&self) -> Option<String> {
        let Pointer { path, target_type } = self.pointers.last()?;
        Some(format!("new({target_type}){}", &self.path[path.len()..]))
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
        let own_structs = self.structs.iter().filter(|(_, (file, _))| !file.is_generated());
        let candidates = own_structs.filter_map(|(name, _)| {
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
        self.flatten(self.structs.get(name).map(|(_, fields)| fields.clone()).unwrap_or_default())
    }

    /// Replaces each struct of this package with its fields.
    fn flatten(&self, mut level: Vec<Field<'a>>) -> Vec<Field<'a>> {
        let inner = |name: &str| self.structs.get(name.trim_start_matches('*')).map(|(_, fields)| fields);
        let mut fields = Vec::new();
        for _ in 0..=MAX_DEPTH {
            for field in std::mem::take(&mut level) {
                match inner(field.type_name) {
                    Some(children) => level.extend(children.iter().map(|child| field.child(child))),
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
            ("Term", find_integer(&fields, TERM)),
            ("VotedFor", find(&fields, VOTE).map(Field::raw_value)),
            ("CommitIndex", find_integer(&fields, COMMIT)),
            ("Log", log.map(Field::value)),
        ];
        if !is_lab {
            values.push(("ID", find(&fields, ID).map(Field::raw_value)));
        } else if self.takes_snapshots() {
            let index = self.snapshot_value(&fields, log, "index");
            // Without the index, nothing suggests that the first entry stands for the snapshot.
            let term = self.snapshot_value(&fields, log.filter(|_| index.is_some()), "term");
            values.extend([("SnapshotIndex", index), ("SnapshotTerm", term)]);
        }
        let lines = values.into_iter().map(|(name, value)| match (value, log.and_then(Field::zero_value)) {
            // The kits need the type of the entries even while there is no log.
            (Some(value), Some(empty)) if name == "Log" => {
                format!("v.Log = {empty}\n\t\t\t{}", value.assign_to(name))
            }
            (Some(value), _) => value.assign_to(name),
            (None, _) => format!("panic(\"TODO: set v.{name} in Inspect\")"),
        });
        Vec::from_iter(lines).join("\n\t\t\t")
    }

    /// The type of the elements, if the field is a slice.
    fn element(&self, field: &Field<'a>) -> Option<&'a str> {
        let declaration = format!("\ntype {} []", field.type_name);
        let named = || self.files.iter().find_map(|file| Some(file.text.split_once(&declaration)?.1));
        field.type_name.strip_prefix("[]").or_else(named).map(|rest| {
            let stars = rest.len() - rest.trim_start_matches('*').len();
            &rest[..stars + identifier(&rest[stars..]).len()]
        })
    }

    /// Prefers what the code itself assigns to the field or compares it with, which may be a string.
    fn role_test(&self, field: &Field<'_>, role: &str) -> Option<Value> {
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
            field.integer().map(|code| format!("{code} == int({constant})"))
        } else {
            field.value().map(|code| format!("{code} == {constant}"))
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
    fn snapshot_value(&self, fields: &[Field<'_>], log: Option<&Field<'a>>, part: &str) -> Option<Value> {
        let names = Vec::from_iter(SNAPSHOT_PREFIXES.split(' ').map(|prefix| format!("{prefix}{part}")));
        if let Some(value) = find_integer(fields, &names.join(" ")) {
            return Some(value);
        }
        let log = log?;
        let first = Field { path: format!("{}[0]", log.path), type_name: self.element(log)?, ..log.clone() };
        let mut value = find_integer(&self.flatten(vec![first]), &format!("{part} log{part} command{part}"))?;
        // Some logs are empty until their first snapshot.
        value.guards.insert(log.pointers.len(), format!("len(rf.{}) > 0", log.path));
        Some(value)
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

fn find_integer(fields: &[Field<'_>], names: &str) -> Option<Value> {
    let numbers = Vec::from_iter(fields.iter().filter(|field| field.may_be_integer()).cloned());
    find(&numbers, names).map(Field::integer)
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
            fields.extend(names.map(|name| Field { path: name.to_owned(), type_name, pointers: Vec::new() }));
        }
        depth = (depth + line.matches('{').count()).saturating_sub(line.matches('}').count());
        if depth == 0 {
            break;
        }
    }
    fields
}
