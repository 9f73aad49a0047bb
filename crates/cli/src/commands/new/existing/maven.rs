//! Reads the settings of a Maven project that decide whether a new test compiles and runs.

use crate::files::read;
use crate::output::eprint;
use roxmltree::{Document, Node, ParsingOptions};
use std::path::{Path, PathBuf};

/// Limits chains of parents and of properties, which could be cycles.
const MAX_DEPTH: usize = 16;

/// The settings of the compiler's plugin for tests, each before those that it overrides.
const RELEASE_SETTINGS: [&str; 4] = ["testRelease", "release", "testSource", "source"];

/// The settings of a `pom.xml` and of its parents that are in the repository, nearest first.
pub(super) struct Maven(Vec<Setting>);

/// An element that contains text.
struct Setting {
    /// The name of the enclosing element.
    section: String,
    name: String,
    value: String,
    is_in_profile: bool,
    is_in_compiler_plugin: bool,
}

impl Maven {
    pub(super) fn read(root: &Path) -> Self {
        let mut settings = Vec::new();
        let mut file = root.join("pom.xml");
        for _ in 0..MAX_DEPTH {
            let Ok(text) = read(&file) else { break };
            // Maven also accepts the entities of HTML, as in the name of a developer. No setting here needs one.
            let text = text.replace('&', "&amp;");
            let options = ParsingOptions { allow_dtd: true, ..ParsingOptions::default() };
            let pom = match Document::parse_with_options(&text, options) {
                Ok(pom) => pom,
                Err(error) => {
                    eprint(format_args!(
                        "warning: ignoring {}, which is not valid XML: {error}",
                        file.display()
                    ));
                    break;
                }
            };
            settings.extend(pom.descendants().filter_map(Setting::of));
            let Some(parent) = parent_file(&file, pom.root_element()) else { break };
            file = parent;
        }
        Self(settings)
    }

    /// The values of all settings, one on each line.
    pub(super) fn text(&self) -> String {
        self.0.iter().flat_map(|setting| [&setting.value, "\n"]).collect()
    }

    /// The version of Java for which tests compile, as it is written.
    pub(super) fn release(&self) -> Option<String> {
        // A profile may be inactive, so it counts only if nothing else sets the version.
        let outside_profiles = Vec::from_iter(self.0.iter().filter(|setting| !setting.is_in_profile));
        release(&outside_profiles).or_else(|| release(&Vec::from_iter(&self.0)))
    }

    /// The folder of the tests, if it is not the usual one.
    pub(super) fn tests_dir(&self) -> Option<String> {
        let settings = Vec::from_iter(&self.0);
        resolve(&settings, find(&settings, "build", "testSourceDirectory")?)
    }
}

impl Setting {
    fn of(element: Node<'_, '_>) -> Option<Self> {
        let is_compiler_plugin =
            |node| child(node, "artifactId").and_then(value_of) == Some("maven-compiler-plugin");
        Some(Self {
            value: value_of(element)?.to_owned(),
            section: element.parent()?.tag_name().name().to_owned(),
            name: element.tag_name().name().to_owned(),
            is_in_profile: element.ancestors().any(|node| node.has_tag_name("profiles")),
            is_in_compiler_plugin: element.ancestors().any(is_compiler_plugin),
        })
    }
}

fn release(settings: &[&Setting]) -> Option<String> {
    // Other plugins have settings of the same names.
    let compiler = Vec::from_iter(settings.iter().copied().filter(|setting| setting.is_in_compiler_plugin));
    let value = RELEASE_SETTINGS.iter().find_map(|name| {
        find(&compiler, "configuration", name)
            .or_else(|| find(settings, "properties", &format!("maven.compiler.{name}")))
    });
    // Spring Boot's parent uses this property.
    resolve(settings, value.or_else(|| find(settings, "properties", "java.version"))?)
}

/// Returns `None` if a property is defined outside the repository.
fn resolve(settings: &[&Setting], value: &str) -> Option<String> {
    let mut value = value.to_owned();
    for _ in 0..MAX_DEPTH {
        let Some((before, rest)) = value.split_once("${") else { return Some(value) };
        let (name, after) = rest.split_once('}')?;
        let is_root = matches!(name, "basedir" | "project.basedir");
        value = [before, if is_root { "." } else { find(settings, "properties", name)? }, after].concat();
    }
    None
}

fn find<'a>(settings: &[&'a Setting], section: &str, name: &str) -> Option<&'a str> {
    Some(&settings.iter().find(|setting| setting.section == section && setting.name == name)?.value)
}

fn parent_file(pom: &Path, project: Node<'_, '_>) -> Option<PathBuf> {
    // An empty path says that the parent comes from a repository of artifacts.
    let path = child(child(project, "parent")?, "relativePath").map_or(Some(".."), value_of)?;
    let path = pom.with_file_name(path);
    Some(if path.is_dir() { path.join("pom.xml") } else { path })
}

fn child<'a, 'input>(element: Node<'a, 'input>, name: &str) -> Option<Node<'a, 'input>> {
    element.children().find(|child| child.has_tag_name(name))
}

/// The text in an element, unless it is blank.
fn value_of<'a>(element: Node<'a, '_>) -> Option<&'a str> {
    element
        .children()
        .filter(Node::is_text)
        .filter_map(|node| node.text())
        .map(str::trim)
        .find(|text| !text.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_found_by_their_place_in_the_document() {
        let folder = tempfile::tempdir().unwrap();
        let pom = r#"<?xml version="1.0" encoding="ISO-8859-1"?>
            <project xmlns="http://maven.apache.org/POM/4.0.0">
              <name>S&oslash;ren</name>
              <!-- <dependency>junit</dependency> -->
              <properties><jdk> <!-- LTS --> 21 </jdk></properties>
              <build><plugins>
                <plugin><configuration><release>8</release></configuration></plugin>
                <plugin>
                  <configuration combine.self="override"><release><![CDATA[${jdk}]]></release></configuration>
                  <artifactId>maven-compiler-plugin</artifactId>
                </plugin>
              </plugins></build>
            </project>"#;
        std::fs::write(folder.path().join("pom.xml"), pom).unwrap();
        let maven = Maven::read(folder.path());
        assert_eq!(maven.release().as_deref(), Some("21"));
        assert!(!maven.text().contains("junit"));
    }
}
