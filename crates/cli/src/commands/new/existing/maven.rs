//! Reads the settings of a Maven project that decide whether a new test compiles and runs.

use crate::files::read;
use std::path::{Path, PathBuf};

/// Limits chains of parents and of properties, which could be cycles.
const MAX_DEPTH: usize = 16;

/// The settings of the compiler's plugin for tests, each before those that it overrides.
const RELEASE_SETTINGS: [&str; 4] = ["testRelease", "release", "testSource", "source"];

/// A `pom.xml` and those of its parents that are in the repository, nearest first and without comments.
pub(super) struct Maven(Vec<String>);

impl Maven {
    pub(super) fn read(root: &Path) -> Self {
        let (mut poms, mut next) = (Vec::new(), Some(root.join("pom.xml")));
        while let Some(file) = next.take().filter(|_| poms.len() < MAX_DEPTH)
            && let Ok(text) = read(&file)
        {
            let text = without_blocks(&text, "<!--", "-->", |_| true);
            next = parent_file(&file, &text);
            poms.push(text);
        }
        Self(poms)
    }

    pub(super) fn text(&self) -> String {
        self.0.concat()
    }

    /// The version of Java for which tests compile, as it is written.
    pub(super) fn release(&self) -> Option<String> {
        // A profile may be inactive, so it counts only if nothing else sets the version.
        let poms = self.0.iter().map(|text| without_blocks(text, "<profiles>", "</profiles>", |_| true));
        Self(poms.collect()).release_in_any_profile().or_else(|| self.release_in_any_profile())
    }

    fn release_in_any_profile(&self) -> Option<String> {
        // Other plugins have settings of the same names.
        let is_other = |plugin: &str| !plugin.contains("maven-compiler-plugin");
        let compiler = without_blocks(&self.text(), "<plugin>", "</plugin>", is_other);
        let value = RELEASE_SETTINGS.iter().find_map(|name| {
            element(&compiler, name).or_else(|| element(&compiler, &format!("maven.compiler.{name}")))
        });
        // Spring Boot's parent uses this property.
        self.resolve(value.or_else(|| element(&compiler, "java.version"))?)
    }

    /// The folder of the tests, if it is not the usual one.
    pub(super) fn tests_dir(&self) -> Option<String> {
        self.resolve(element(&self.text(), "testSourceDirectory")?)
    }

    /// Returns `None` if a property is defined outside the repository.
    fn resolve(&self, value: &str) -> Option<String> {
        let (text, mut value) = (self.text(), value.to_owned());
        for _ in 0..MAX_DEPTH {
            let Some((before, rest)) = value.split_once("${") else { return Some(value) };
            let (name, after) = rest.split_once('}')?;
            let is_root = matches!(name, "basedir" | "project.basedir");
            value = [before, if is_root { "." } else { element(&text, name)? }, after].concat();
        }
        None
    }
}

fn parent_file(pom: &Path, text: &str) -> Option<PathBuf> {
    // An empty path says that the parent comes from a repository of artifacts.
    let parent = element(text, "parent")?;
    let path = if parent.contains("<relativePath") { element(parent, "relativePath")? } else { ".." };
    let path = pom.with_file_name(path);
    Some(if path.is_dir() { path.join("pom.xml") } else { path })
}

/// The content of the first element with this name, unless it is empty.
fn element<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let content = text.split_once(&format!("<{name}>"))?.1.split_once(&format!("</{name}>"))?.0;
    Some(content.trim()).filter(|content| !content.is_empty())
}

/// Removes each part from `open` to `close` that `is_unwanted` selects.
fn without_blocks(text: &str, open: &str, close: &str, is_unwanted: fn(&str) -> bool) -> String {
    let (mut result, mut rest) = (String::new(), text);
    while let Some((before, inside)) = rest.split_once(open)
        && let Some((block, after)) = inside.split_once(close)
    {
        result += before;
        if !is_unwanted(block) {
            result += block;
        }
        rest = after;
    }
    result + rest
}
