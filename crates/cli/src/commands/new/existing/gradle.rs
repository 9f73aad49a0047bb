//! Reads the settings of a Gradle project that decide whether a new test compiles and runs. Build scripts are
//! programs, so this understands only the usual forms.

use super::names::{has_word, is_word_char, words};
use crate::files::read;
use crate::project::discover::{MAX_DIR_ENTRIES_TO_SCAN, walk_files};
use std::path::Path;

const SCRIPTS: [&str; 2] = ["build.gradle", "build.gradle.kts"];
const SETTINGS: [&str; 2] = ["settings.gradle", "settings.gradle.kts"];

/// Limits chains of variables, which could be cycles.
const MAX_DEPTH: usize = 4;

/// What sets the version of Java, each before those that it overrides.
const RELEASE_SETTINGS: [&str; 4] = ["release", "sourceCompatibility", "languageVersion", "jvmToolchain"];

struct Statement {
    /// The heads of the blocks around it, and then its own text.
    context: String,
    text: String,
    /// False in the script of a parent project, unless it configures its children too.
    applies: bool,
}

/// The statements of the project's script, of those above it, of shared plugins and of files with variables.
pub(super) struct Gradle(Vec<Statement>);

impl Gradle {
    pub(super) fn read(root: &Path) -> Self {
        let is_top = |folder: &&Path| SETTINGS.iter().any(|name| folder.join(name).exists());
        let top = root.ancestors().find(is_top).unwrap_or(root);
        let mut statements = Vec::new();
        let mut add = |file: &Path, is_own| statements.extend(parse(&read(file).unwrap_or_default(), is_own));
        for folder in root.ancestors().take_while(|folder| folder.starts_with(top)) {
            SCRIPTS.iter().for_each(|name| add(&folder.join(name), folder == root));
            add(&folder.join("gradle.properties"), false);
        }
        add(&top.join("gradle/libs.versions.toml"), false);
        for folder in ["buildSrc/src", "build-logic/src", "gradle"] {
            for file in walk_files(&top.join(folder), MAX_DIR_ENTRIES_TO_SCAN) {
                if file.path.extension().is_some_and(|extension| extension == "gradle" || extension == "kts")
                {
                    add(&file.path, true);
                }
            }
        }
        Self(statements)
    }

    pub(super) fn text(&self) -> String {
        self.0.iter().map(|statement| format!("{}\n", statement.text)).collect()
    }

    /// The version of Java for which tests compile, as it is written.
    pub(super) fn release(&self) -> Option<String> {
        let setting = |name: &str, is_for_tests: bool| {
            let mut statements = self.0.iter().filter(|statement| {
                // Launchers and tools can have toolchains of their own.
                statement.applies
                    && has_word(&statement.context, "compileTestJava") == is_for_tests
                    && !["compileJava", "launcherFor"].iter().any(|task| has_word(&statement.context, task))
                    && (name != "release" || has_word(&statement.context, "options"))
            });
            statements.find_map(|statement| Some(statement.text.split_once(name)?.1))
        };
        let find = |is_for_tests| RELEASE_SETTINGS.iter().find_map(|name| setting(name, is_for_tests));
        self.resolve(find(true).or_else(|| find(false))?, MAX_DEPTH)
    }

    /// The first number in an expression, or in the definition of a variable that it uses.
    fn resolve(&self, expression: &str, depth: usize) -> Option<String> {
        let tokens = expression.split(|c| !is_word_char(c) && c != '.');
        let mut tokens = tokens.map(|token| token.rsplit("VERSION_").next().unwrap_or(token));
        if let Some(number) = tokens.find(|token| token.starts_with(|c: char| c.is_ascii_digit())) {
            return Some(number.replace('_', "."));
        }
        let depth = depth.checked_sub(1)?;
        words(expression).find_map(|name| {
            let mut definitions = self.0.iter().filter_map(|statement| statement.text.split_once('='));
            // In Kotlin, a type can follow the name.
            let is_name =
                |target: &str| target.split(':').next().and_then(|it| words(it).last()) == Some(name);
            self.resolve(definitions.find(|(target, _)| is_name(target))?.1, depth)
        })
    }

    /// The folder of the tests, if the script replaces the usual one.
    pub(super) fn tests_dir(&self) -> Option<String> {
        let statement = self.0.iter().find(|statement| {
            statement.applies
                && ["sourceSets", "test", "java"].iter().all(|word| has_word(&statement.context, word))
                && (statement.text.contains("srcDirs =") || statement.text.contains("setSrcDirs"))
        })?;
        statement.text.split(['"', '\'']).nth(1).filter(|path| !path.contains('$')).map(str::to_owned)
    }
}

fn parse(script: &str, is_own: bool) -> Vec<Statement> {
    let (mut statements, mut blocks, mut is_in_comment) = (Vec::new(), Vec::new(), false);
    for line in script.lines().map(str::trim) {
        is_in_comment |= line.starts_with("/*");
        if is_in_comment || line.starts_with('#') || line.starts_with("//") {
            is_in_comment &= !line.contains("*/");
            continue;
        }
        // In a string, `${name}` opens no block.
        let mut code = line.split(" //").next().unwrap_or(line).to_owned();
        while let Some((before, rest)) = code.split_once("${") {
            code = format!("{before}${}", rest.replacen('}', "", 1));
        }
        for part in code.split_inclusive(['{', '}', ';']) {
            let context = format!("{} {part}", blocks.join(" "));
            let applies =
                is_own || ["allprojects", "subprojects"].iter().any(|word| has_word(&context, word));
            statements.push(Statement { context, text: part.to_owned(), applies });
            if part.ends_with('{') {
                blocks.push(part.to_owned());
            } else if part.ends_with('}') {
                blocks.pop();
            }
        }
    }
    statements
}
