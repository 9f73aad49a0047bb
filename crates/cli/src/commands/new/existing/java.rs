//! Adds a JUnit test, and the client, to a project of Maven or Gradle.

use super::gradle::Gradle;
use super::maven::Maven;
use super::names::{fill, has_word, identifier, replace_words};
use super::subject::{Addition, Kind, SourceFile, Subject, guess_kind};
use crate::commands::new::write::{display, relative_path};
use crate::error::CliError;
use crate::files::read;
use crate::project::discover::{MAX_DIR_ENTRIES_TO_SCAN, walk_files};
use std::path::{Path, PathBuf};
use whitewater_clients as clients;
use whitewater_report::subject::shell_quote;

const BUILD_FILES: [&str; 3] = ["pom.xml", "build.gradle", "build.gradle.kts"];

const CLIENT_RELEASE: u32 = 17;

pub(super) fn find_subjects(files: &[SourceFile]) -> Vec<Subject<'_>> {
    let subjects = files.iter().filter_map(|file| {
        let name = file.path.file_stem()?.to_str()?;
        let (modifiers, body) = file.text.split_once(&format!("class {name}"))?;
        let declarations =
            body.lines().map(str::trim).filter(|line| line.starts_with("public ") || line.ends_with('{'));
        let methods = declarations.filter_map(|line| line.split_once('(')?.0.rsplit(' ').next());
        let methods = Vec::from_iter(methods.map(identifier));
        let library = ["runOperation", "installSnapshot"]
            .iter()
            .all(|name| methods.contains(name))
            .then_some("MicroRaft");
        let is_machine = library.is_some() || guess_kind(name, &methods) == Some(Kind::Machine);
        let subject = Subject { kind: Kind::Machine, library, file, type_name: Some(name) };
        (is_machine && !modifiers.ends_with("abstract ")).then_some(subject)
    });
    subjects.collect()
}

pub(super) fn addition(subject: &Subject<'_>) -> Result<Addition, CliError> {
    if subject.kind != Kind::Machine {
        return Err(CliError::usage(format!(
            "JUnit can run the test of a state machine, but not of a {}",
            subject.kind.noun()
        ))
        .with_help("see `whitewater manual java`"));
    }
    let root = subject.file.root(&BUILD_FILES).ok_or_else(|| {
        CliError::usage(format!("{} is in no project of Maven or Gradle", subject.file.path.display()))
            .with_help("`whitewater new NAME --kit machine --language java` writes a test that needs neither")
    })?;
    let package = subject.file.text.lines().find_map(|line| line.strip_prefix("package ")?.split(';').next());
    let package = package.unwrap_or_default().trim();
    let build = Build::read(root);
    let mut notes = Vec::from_iter(build.check_release()?);
    let (annotation, note) = build.test_annotation()?;
    notes.extend(note);
    let folder = build.tests_dir.join(package.replace('.', "/"));
    let test_path = |label: &str| folder.join(format!("{}.java", class_name(label)));
    let type_name = subject.type_name.unwrap_or("Object");
    let template =
        if subject.library.is_some() { clients::JAVA_MICRORAFT_TEST } else { clients::JAVA_MACHINE_TEST };
    let is_own =
        |test: &str| !has_word(template, type_name) || test.contains(&format!(" {type_name} start("));
    let label = subject.test_label(test_path, is_own);
    let template = without_import_of(&template.replace("JUNIT_TEST", annotation), type_name);
    let class = class_name(&label);
    let test =
        fill(&template, &[("PACKAGE", package), ("TYPE", type_name), ("WhitewaterMachineTest", &class)]);
    Ok(Addition {
        test: (test_path(&label), test.replace("package ;\n\n", "")),
        support: missing_client_files(&build.tests_dir)?,
        notes,
        command: (root.to_owned(), build.command(&class)),
        ..Addition::default()
    })
}

/// Maven runs only classes with certain names, such as those that end in `Test`.
fn class_name(label: &str) -> String {
    let words = label.split('_').filter(|word| !word.is_empty());
    format!("Whitewater{}Test", String::from_iter(words.map(|word| word[..1].to_uppercase() + &word[1..])))
}

/// An import would hide the user's class of the same name, so the template gets the full name instead.
fn without_import_of(template: &str, name: &str) -> String {
    let mut imports = template.lines().filter_map(|line| line.strip_prefix("import ")?.strip_suffix(';'));
    let Some(import) = imports.find(|import| import.rsplit('.').next() == Some(name)) else {
        return template.to_owned();
    };
    let template = template.replace(&format!("import {import};\n"), "");
    replace_words(&template, |_, word, _| (word == name).then(|| import.to_owned()))
}

fn missing_client_files(tests_dir: &Path) -> Result<Vec<(PathBuf, String)>, CliError> {
    let files = clients::JAVA_MACHINE_PARTS.iter().copied().flatten();
    let files = files.map(|(path, text)| (tests_dir.join(path), (*text).to_owned()));
    let (present, missing): (Vec<_>, Vec<_>) = files.partition(|(path, _)| path.symlink_metadata().is_ok());
    let differs =
        |(path, text): &&(PathBuf, String)| !read(path).is_ok_and(|own| own.lines().eq(text.lines()));
    // The files of a client depend on each other, so a mixture may not compile.
    match present.iter().find(differs).filter(|_| !missing.is_empty()) {
        Some((path, _)) => Err(CliError::usage(format!("{} is not this release's client", display(path)))
            .with_help("run `whitewater refresh`, or move the file if it is yours; nothing was changed")),
        None => Ok(missing),
    }
}

/// What the build files say about the tests.
struct Build<'a> {
    root: &'a Path,
    is_maven: bool,
    release: Option<u32>,
    tests_dir: PathBuf,
    text: String,
}

impl<'a> Build<'a> {
    fn read(root: &'a Path) -> Self {
        let is_maven = root.join("pom.xml").exists();
        let (release, tests_dir, text) = if is_maven {
            let maven = Maven::read(root);
            (maven.release(), maven.tests_dir(), maven.text())
        } else {
            let gradle = Gradle::read(root);
            (gradle.release(), gradle.tests_dir(), gradle.text())
        };
        // Java 8 is also called 1.8.
        let release =
            release.and_then(|text| identifier(text.strip_prefix("1.").unwrap_or(&text)).parse().ok());
        let tests_dir = root.join(tests_dir.as_deref().unwrap_or("src/test/java")).components().collect();
        Self { root, is_maven, release, tests_dir, text }
    }

    /// Returns a note if the version is unknown.
    fn check_release(&self) -> Result<Option<String>, CliError> {
        let remedy = match self.is_maven {
            true => format!("set the property maven.compiler.testRelease to {CLIENT_RELEASE}"),
            false => format!("set `options.release` of the task compileTestJava to {CLIENT_RELEASE}"),
        };
        match self.release {
            Some(release) if release < CLIENT_RELEASE => {
                let root = self.root.display();
                let message = format!(
                    "{root} compiles its tests for Java {release}, but the client needs Java {CLIENT_RELEASE}"
                );
                Err(CliError::usage(message)
                    .with_help(format!("{remedy}, and run this again; nothing was changed")))
            }
            Some(_) => Ok(None),
            None => Ok(Some(format!(
                "the client needs Java {CLIENT_RELEASE}; if the tests compile for less, {remedy}"
            ))),
        }
    }

    /// Also returns a note if the build may not run such a test.
    fn test_annotation(&self) -> Result<(&'static str, Option<String>), CliError> {
        // A build may inherit its dependencies, so existing tests count too.
        let tests =
            walk_files(&self.tests_dir, MAX_DIR_ENTRIES_TO_SCAN).filter_map(|file| read(&file.path).ok());
        let texts = Vec::from_iter(tests.chain([self.text.clone()]));
        let junit = texts.iter().find(|text| text.contains("junit"));
        if junit.is_none() && texts.iter().any(|text| has_word(text, "testng")) {
            return Err(CliError::usage(format!(
                "{} uses TestNG, but the test needs JUnit",
                self.root.display()
            ))
            .with_help("add JUnit 4, 5 or 6 to the dependencies, and run this again; nothing was changed"));
        }
        if junit.is_some_and(|text| !text.contains("jupiter") && !has_word(text, "useJUnitPlatform")) {
            return Ok(("org.junit.Test", None));
        }
        let note = if junit.is_none() {
            Some("the test needs JUnit 5 or 6, which the build files do not name")
        } else if !self.is_maven && !self.text.contains("useJUnit") {
            Some("Gradle runs a test of JUnit 5 or 6 only with `useJUnitPlatform()`")
        } else {
            None
        };
        Ok(("org.junit.jupiter.api.Test", note.map(str::to_owned)))
    }

    fn command(&self, class: &str) -> String {
        let (tool, wrapper, option) =
            if self.is_maven { ("mvn", "mvnw", "-Dtest=") } else { ("gradle", "gradlew", "--tests ") };
        // A project with a wrapper does not expect the tool to be installed.
        let wrapper = self.root.ancestors().map(|folder| folder.join(wrapper)).find(|file| file.is_file());
        let wrapper = wrapper.map(|file| shell_quote(&format!("./{}", relative_path(&file, self.root))));
        format!("{} test {option}{class}", wrapper.as_deref().unwrap_or(tool))
    }
}
