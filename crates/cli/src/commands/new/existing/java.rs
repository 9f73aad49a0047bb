//! Adds a JUnit test, and the client, to a project of Maven or Gradle.

use super::subject::{Addition, Kind, SourceFile, Subject, guess_kind, identifier};
use crate::error::CliError;
use crate::files::read;
use crate::project::discover::{MAX_DIR_ENTRIES_TO_SCAN, walk_files};
use std::path::Path;
use whitewater_clients::internal as clients;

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
        .with_help("see `whitewater manual other-languages`"));
    }
    let root = subject.file.root(&BUILD_FILES).ok_or_else(|| {
        CliError::usage(format!("{} is in no project of Maven or Gradle", subject.file.path.display()))
            .with_help("`whitewater new NAME --kit machine --language java` writes a test that needs neither")
    })?;
    let package = subject.file.text.lines().find_map(|line| line.strip_prefix("package ")?.split(';').next());
    let package = package.unwrap_or_default().trim();
    if let Some(release) = highest_release(root).filter(|release| *release < CLIENT_RELEASE) {
        return Err(CliError::usage(format!("{} compiles for Java {release}, so the client would break its tests", root.display()))
            .with_help(format!("compile the tests for Java {CLIENT_RELEASE}, as with Maven's property maven.compiler.testRelease, and run this again")));
    }
    let tests_dir = root.join("src").join("test").join("java");
    let annotation =
        if uses_junit_4(root, &tests_dir) { "org.junit.Test" } else { "org.junit.jupiter.api.Test" };
    let template =
        if subject.library.is_some() { clients::JAVA_MICRORAFT_TEST } else { clients::JAVA_MACHINE_TEST };
    let test =
        template.replace("JUNIT_TEST", annotation).replace("PACKAGE", package).replace("package ;\n\n", "");
    let client = clients::JAVA_MACHINE_PARTS.iter().copied().flatten();
    let command = match root.join("pom.xml").exists() {
        true => "mvn test -Dtest=WhitewaterMachineTest",
        false => "gradle test --tests WhitewaterMachineTest",
    };
    Ok(Addition {
        test: (
            tests_dir.join(package.replace('.', "/")).join("WhitewaterMachineTest.java"),
            test.replace("TYPE", subject.type_name.unwrap_or("Object")),
        ),
        support: client.map(|(path, text)| (tests_dir.join(path), (*text).to_owned())).collect(),
        notes: vec![
            "the tests must compile for Java 17 or later; in Maven, maven.compiler.testRelease sets that"
                .to_owned(),
        ],
        command: (root.to_owned(), command.to_owned()),
        ..Addition::default()
    })
}

/// A build file may inherit the dependency, so existing tests count too.
fn uses_junit_4(root: &Path, tests_dir: &Path) -> bool {
    let tests = walk_files(tests_dir, MAX_DIR_ENTRIES_TO_SCAN).map(|file| file.path);
    let mut texts = tests.chain(BUILD_FILES.map(|name| root.join(name))).filter_map(|file| read(&file).ok());
    texts.find(|text| text.contains("junit")).is_some_and(|text| !text.contains("jupiter"))
}

/// The highest version of Java that the project's build files name.
fn highest_release(root: &Path) -> Option<u32> {
    let settings =
        ["source>", "elease>", "java.version>", "Compatibility", "JavaLanguageVersion", "options.release"];
    let files = root.ancestors().flat_map(|folder| BUILD_FILES.map(|name| folder.join(name)));
    let text = String::from_iter(files.filter_map(|file| read(&file).ok()));
    let lines = text.lines().filter(|line| settings.iter().any(|setting| line.contains(setting)));
    lines
        .flat_map(|line| line.split(|c: char| !c.is_ascii_digit()))
        .filter_map(|number| number.parse().ok())
        .max()
}
