//! What the build files of Maven and Gradle say about a new test.

use super::files_of;
use crate::common::temp_dir_with;
use crate::component::{ComponentProject, assert_contains};

/// The text of a `pom.xml` is the content of its root element.
fn module(name: &str, files: &[(&str, &str)]) -> ComponentProject {
    let texts = Vec::from_iter(files.iter().map(|(file, text)| {
        if file.ends_with("pom.xml") { format!("<project>{text}</project>") } else { (*text).to_owned() }
    }));
    let files = Vec::from_iter(files.iter().zip(&texts).map(|(file, text)| (file.0, &**text)));
    let project = ComponentProject::new(name);
    temp_dir_with(
        name,
        &[&files[..], &[("a/src/main/java/Kv.java", "class Kv {}"), ("settings.gradle", "")]].concat(),
    );
    project
}

const NEW: &[&str] = &["new", ".", "--kit", "machine"];

#[test]
fn client_is_copied_only_where_tests_compile_for_java_17() {
    let plugin = |name, text| {
        let configuration = format!("<configuration>{text}</configuration>");
        format!(
            "<build><plugins><plugin><artifactId>maven-{name}-plugin</artifactId>{configuration}</plugin></plugins></build>"
        )
    };
    let properties = |text| format!("<properties>{text}</properties>");
    let by_property = plugin("compiler", "<release>\n${jdk}\n</release>");
    let source = properties("<maven.compiler.source>N</maven.compiler.source>");
    let release_21 = properties("<maven.compiler.release>21</maven.compiler.release>");
    let (pom, gradle, kotlin) = ("a/pom.xml", "a/build.gradle", "a/build.gradle.kts");
    let cases: [&[(&str, &str)]; 15] = [
        &[(pom, &properties("<jdk>N</jdk><x>21</x><maven.compiler.release>${jdk}</maven.compiler.release>"))],
        &[
            (pom, "<parent/><properties><jdk>${b}</jdk><b>N</b></properties>"),
            ("pom.xml", &(properties("<jdk>21</jdk>") + &by_property)),
        ],
        &[(pom, "<parent><relativePath>../p</relativePath></parent>"), ("p/pom.xml", &source)],
        &[
            (pom, &format!("<!-- {release_21} -->{}", properties("<java.version>N</java.version>"))),
            ("pom.xml", &release_21),
        ],
        &[(pom, &format!("<profiles><profile>{release_21}</profile></profiles>{source}"))],
        &[(pom, &(plugin("javadoc", "<source>8</source>") + &source))],
        &[(
            pom,
            &(plugin("compiler", "<release>8</release>")
                + &properties("<maven.compiler.testRelease>N</maven.compiler.testRelease>")),
        )],
        &[(gradle, "// sourceCompatibility = 21\nsourceCompatibility = JavaVersion.VERSION_N")],
        &[(
            gradle,
            "java { toolchain { languageVersion = JavaLanguageVersion.of(21) } }\ntasks.withType(JavaCompile) { options.release = N }",
        )],
        &[(gradle, "sourceCompatibility = \"${jdk}\""), ("gradle.properties", "jdk=N")],
        &[(gradle, "compileJava.options.release = 8\nsourceCompatibility = 'N'")],
        &[
            (gradle, ""),
            ("build.gradle", "sourceCompatibility = 21\nsubprojects {\n  sourceCompatibility = N\n}"),
        ],
        &[(kotlin, "val jdk: Int = N\njava.toolchain.languageVersion.set(JavaLanguageVersion.of(jdk))")],
        &[(
            kotlin,
            "java.sourceCompatibility = JavaVersion.VERSION_1_8\ntasks.compileTestJava { options.release.set(N) }",
        )],
        &[(kotlin, ""), ("buildSrc/src/main/kotlin/b.gradle.kts", "kotlin { jvmToolchain(N) }")],
    ];
    for files in cases {
        for (release, exit) in [("11", 2), ("17", 0)] {
            let texts = files.iter().map(|(_, text)| text.replace("VERSION", "@").replace('N', release));
            let texts = Vec::from_iter(texts.map(|text| text.replace('@', "VERSION")));
            let project = module(
                "java-release",
                &Vec::from_iter(files.iter().zip(&texts).map(|(file, text)| (file.0, &**text))),
            );
            let before = files_of(&project);
            let (code, text) = project.try_run(NEW);
            assert_eq!((code, files_of(&project) == before), (exit, exit == 2), "{texts:?}\n{text}");
            assert_eq!(text.contains("needs Java 17"), exit == 2, "{texts:?}\n{text}");
        }
    }
    let project = module("java-release", &[(pom, &by_property)]);
    assert_contains(&project.run(NEW, 0), "note: the client needs Java 17");
    let project = module("java-release", &[(pom, "<build>")]);
    assert_contains(&project.run(NEW, 0), "pom.xml, which is not valid XML");
}

#[test]
fn test_goes_where_the_build_looks() {
    for (file, text) in [
        ("a/pom.xml", "<build><testSourceDirectory>${project.basedir}/checks</testSourceDirectory></build>"),
        ("a/build.gradle", "sourceSets {\n  test {\n    java.srcDirs = ['checks']\n  }\n}"),
    ] {
        let project = module("java-folder", &[(file, text), ("mvnw", ""), ("gradlew", "")]);
        assert_contains(
            &project.run(NEW, 0),
            "a/checks/WhitewaterMachineTest.java, then run:\n  cd a && ./../",
        );
    }
}

#[test]
fn test_that_would_not_compile_is_refused() {
    for (file, text, expected) in [
        ("a/src/test/java/whitewater/Env.java", "class Env {}", "Env.java is not this release's client"),
        ("a/src/test/java/ATest.java", "import org.testng.annotations.Test;", "uses TestNG"),
    ] {
        let project = module("java-refused", &[("a/pom.xml", ""), (file, text)]);
        let before = files_of(&project);
        assert_contains(&project.run(NEW, 2), expected);
        assert_eq!(files_of(&project), before);
    }
}

#[test]
fn second_class_gets_a_test_that_does_not_hide_it() {
    let project =
        module("java-second", &[("a/pom.xml", "junit"), ("a/src/main/java/Env.java", "class Env {}")]);
    for name in ["Kv", "Env"] {
        project.run(&[NEW, &["--type", name]].concat(), 0);
    }
    let test = project.read("a/src/test/java/WhitewaterMachineEnvTest.java");
    assert_contains(&test, "class WhitewaterMachineEnvTest");
    assert_contains(&test, "Env start(whitewater.Env env)");
    assert!(!test.contains("import whitewater.Env"));
}
