//! Decides which baseline and which regressions belong to what a command tests, however it was started.
//!
//! Both are stored under the name of an *owner*: a runner's test, or a project file. A command is no part of that name,
//! so editing it changes nothing. What has lost its owner, as by a rename, goes to the tests that may be its
//! successors, because a check that is made in vain does less harm than one that is silently dropped.

use crate::files::paths::file_name;
use crate::files::paths::normalized_components;
use crate::files::read_committed_file;
use crate::project::discover::{MAX_DIR_ENTRIES_TO_SCAN, project_above, repository_root, walk_folders};
use crate::project::parse::DEFAULT_REGRESSIONS_DIR;
use crate::project::test_id::{TestId, files_with_test, words};
use crate::project::{FILE_NAME, Project, TestedPart};
use std::path::{Path, PathBuf, absolute};
use whitewater_host::command_line;

/// How something that is stored relates to the code under test. The closest relation comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Claim {
    Own,
    /// It applies, but may be another test's too, so a recording leaves it as it is.
    Inherited,
    Foreign,
}

/// What is tested, without the accidents of its spelling.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Program {
    Test(TestId),
    /// The words of a command, in which every path is absolute.
    Command(Vec<String>),
    System(String),
}

impl Program {
    fn new(line: &str, folder: &Path) -> Self {
        let normalize = |word: String| {
            let is_path = word.contains('/') || folder.join(&word).is_file();
            let path = absolute(folder.join(&word)).ok().filter(|_| is_path);
            path.map_or(word, |path| format!("/{}", normalized_components(&path).join("/")))
        };
        let words = || command_line::split(line).unwrap_or_default().into_iter().map(normalize).collect();
        TestId::parse(line, folder).map_or_else(|| Self::Command(words()), Self::Test)
    }

    fn in_project(project: &Project, part: TestedPart) -> Option<Self> {
        let line = project.commands().find(|(other, _)| *other == part).map(|(_, line)| line);
        let system = project.system.clone().filter(|_| part == TestedPart::Cluster);
        line.map(|line| Self::new(line, &project.folder)).or(system.map(Self::System))
    }

    /// Returns true if the two may run the same code, as `python3 raft.py` and `python3 -u raft.py -v` do.
    fn resembles(&self, other: &Self) -> bool {
        let main_file = |words: &[String]| words.iter().rfind(|word| word.starts_with('/')).cloned();
        match (self, other) {
            (Self::Command(own), Self::Command(other)) => main_file(own) == main_file(other),
            (Self::Command(_), Self::Test(id)) => self.mentions(&id.name()),
            (Self::Test(id), Self::Command(_)) => other.mentions(&id.name()),
            (_, _) => self == other,
        }
    }

    /// Returns true for a command that starts this test, such as `cargo test NAME`.
    fn mentions(&self, test_name: &str) -> bool {
        let Self::Command(command) = self else { return false };
        let last_word = words(test_name).next_back().filter(|_| test_name.contains(['.', '_']));
        command.iter().any(|word| words(&file_name(word)).any(|word| Some(word) == last_word))
    }
}

/// The Raft, the state machine or the log store of a command, and the folders that can have its files.
#[derive(Clone, Debug)]
pub(crate) struct Identity {
    pub(crate) part: TestedPart,
    /// `None` for the executable's default system.
    program: Option<Program>,
    /// The name of the runner's test, if it is one.
    pub(crate) test_name: Option<String>,
    /// New files go to the first, which is the folder of the command's project file.
    pub(crate) homes: Vec<Home>,
}

/// A folder with a baseline file and regressions.
#[derive(Clone, Debug)]
pub(crate) struct Home {
    pub(crate) folder: PathBuf,
    /// New regressions go to the first.
    pub(crate) regressions_dirs: Vec<PathBuf>,
    /// The name of the project file here that stands for the code under test.
    pub(crate) own_project: Option<String>,
    /// Every project file here.
    projects: Vec<Project>,
}

impl Home {
    fn new(project: &Project, own_project: Option<String>) -> Self {
        let files = project_files_in(&project.folder, |_| false);
        let mut projects = Vec::from_iter(files.filter_map(|file| Project::read(&file, &[]).ok()));
        projects.retain(|other| other.file_name() != project.file_name());
        projects.extend(project.file.is_file().then(|| project.clone()));
        // Regressions in the default folder stay in force when the project names another.
        let default_dir = project.folder.join(DEFAULT_REGRESSIONS_DIR);
        let is_shared = projects.iter().any(|other| other.regressions_dir == default_dir);
        let mut regressions_dirs = vec![project.regressions_dir.clone()];
        regressions_dirs.extend((!is_shared).then_some(default_dir));
        Self { folder: project.folder.clone(), regressions_dirs, own_project, projects }
    }

    fn project(&self, name: &str) -> Option<&Project> {
        self.projects.iter().find(|project| project.file_name() == name)
    }
}

fn project_files_in(folder: &Path, enters: fn(&Path) -> bool) -> impl Iterator<Item = PathBuf> {
    let files = walk_folders(folder, MAX_DIR_ENTRIES_TO_SCAN, enters).map(|file| file.path);
    files.filter(|file| file.extension().is_some_and(|extension| extension == "toml"))
}

impl Identity {
    /// One for the cluster and one for each component, as far as the command covers them. `options` are the commands that
    /// replace the project's.
    pub(crate) fn all(
        project: &Project,
        options: &[(TestedPart, &str)],
        only_part: Option<TestedPart>,
        test_name: Option<&str>,
    ) -> Vec<Self> {
        let mut parts = vec![TestedPart::Cluster];
        for (part, _) in options.iter().copied().chain(project.commands()) {
            parts.extend(Some(part).filter(|part| !parts.contains(part)));
        }
        parts.retain(|part| only_part.is_none_or(|only_part| only_part == *part));
        let identity = |part| {
            let option = options.iter().find(|(other, _)| *other == part).map(|(_, line)| *line);
            Self::new(part, option, test_name.map(str::to_owned), project)
        };
        parts.into_iter().map(identity).collect()
    }

    fn new(part: TestedPart, option: Option<&str>, test_name: Option<String>, project: &Project) -> Self {
        let program = option.map(|line| Program::new(line, Path::new("")));
        let program = program.or_else(|| Program::in_project(project, part));
        let id = if let Some(Program::Test(id)) = &program { Some(id) } else { None };
        let test_name = test_name.or_else(|| id.map(TestId::name));
        let names_program = |project: &&Project| Program::in_project(project, part) == program;
        let mut home = Home::new(project, None);
        // An option that replaces a project's command still tests that project's code, but a runner's test has its own.
        let own_project = home.projects.iter().rfind(names_program);
        let own_project = own_project.or(home.project(&project.file_name()).filter(|_| test_name.is_none()));
        home.own_project = own_project.map(Project::file_name);
        let mut homes = vec![home];
        if let Some(id) = id {
            // The test may have been started elsewhere: by its runner, or by a project in another folder.
            let runner_project = project_above(id.root()).and_then(|file| Project::read(&file, &[]).ok());
            let others = projects_near(id);
            let named =
                others.iter().filter(names_program).map(|other| (other.clone(), Some(other.file_name())));
            let by_runner = (runner_project.unwrap_or_else(|| Project::implicit(id.root())), None);
            homes.extend(named.chain([by_runner]).map(|(other, name)| Home::new(&other, name)));
        }
        Self { part, program, test_name, homes }
    }

    /// Returns false if the executable's systems are tested in turn, with a project file that names none of them.
    pub(crate) fn is_named(&self) -> bool {
        self.program.is_some()
    }

    /// Returns true if `project` names other code for this part.
    pub(crate) fn is_other_than(&self, project: &Project) -> bool {
        let is_same = |named: Program| {
            Some(&named) == self.program.as_ref()
                || self.test_name.as_ref().is_some_and(|name| named.mentions(name))
        };
        !Program::in_project(project, self.part).is_none_or(is_same)
    }

    /// The subfolder of `by-test` for new regressions. The only subject of a folder needs none.
    pub(crate) fn owner(&self) -> Option<String> {
        let home = &self.homes[0];
        let others = home.projects.iter().filter(|other| Some(other.file_name()) != home.own_project);
        let mut programs = others.filter_map(|other| Program::in_project(other, self.part));
        let has_rival = programs.any(|other| Some(other) != self.program);
        self.test_name.clone().or_else(|| home.own_project.clone().filter(|_| has_rival))
    }

    /// The claim to a baseline whose owner is unknown, because it was recorded by an earlier release or without a project.
    pub(crate) fn claim_unowned(&self, home: &Home) -> Claim {
        let is_test_of_its_own = self.test_name.is_some() && home.own_project.is_none();
        // Such a baseline has the name of its system, so a project that names another system is no rival for it.
        let system = if let Some(Program::System(name)) = &self.program { Some(name) } else { None };
        let others = home.projects.iter().filter(|other| Some(other.file_name()) != home.own_project);
        let mut rivals =
            others.filter(|other| other.system_name().is_some() && other.system.as_ref() == system);
        match (
            is_test_of_its_own,
            rivals.any(|rival| self.claim_from_project(Some(rival), home) != Claim::Own),
        ) {
            (false, false) => Claim::Own,
            (true, true) => Claim::Foreign,
            (_, _) => Claim::Inherited,
        }
    }

    /// The claim to what is stored in `home` under the name of a project file or of a runner's test.
    pub(crate) fn claim(&self, owner: &str, home: &Home) -> Claim {
        if home.own_project.as_deref() == Some(owner) || self.test_name.as_deref() == Some(owner) {
            Claim::Own
        } else if owner.ends_with(".toml") || home.project(owner).is_some() {
            self.claim_from_project(home.project(owner), home)
        } else {
            self.claim_from_test(owner, home)
        }
    }

    /// Returns true if the regressions that `home` has under this name apply.
    pub(crate) fn runs_regressions_of(&self, owner: &str, home: &Home) -> bool {
        let names_owner = |project: &&Project| matches!(Program::in_project(project, self.part), Some(Program::Test(id)) if id.may_be_called(owner));
        // A command may have taken the place of a runner's test, and any correct Raft passes that test's regressions.
        let may_be_successor = self.part == TestedPart::Cluster
            && self.test_name.is_none()
            && matches!(self.program, Some(Program::Command(_)))
            && has_test_word(owner)
            && !owner.ends_with(".toml")
            && home
                .projects
                .iter()
                .filter(names_owner)
                .all(|other| Some(other.file_name()) == home.own_project);
        may_be_successor || self.claim(owner, home) != Claim::Foreign
    }

    fn claim_from_project(&self, owner: Option<&Project>, home: &Home) -> Claim {
        let programs =
            owner.and_then(|owner| Program::in_project(owner, self.part)).zip(self.program.as_ref());
        // The file is gone, or one of the two does not say what it tests.
        let Some((other, own)) = programs else { return Claim::Inherited };
        let own_project = home.own_project.as_ref().and_then(|name| home.project(name));
        let has_same_setup = owner.zip(own_project).is_some_and(|(owner, own)| owner.has_same_setup(own));
        if other == *own && has_same_setup {
            Claim::Own
        } else if other.resembles(own) {
            Claim::Inherited
        } else {
            Claim::Foreign
        }
    }

    fn claim_from_test(&self, owner: &str, home: &Home) -> Claim {
        if self.test_name.is_none() && self.program.as_ref().is_some_and(|program| program.mentions(owner)) {
            return Claim::Own;
        }
        // A runner's name has its file or its class. Any other was chosen with `--test-name`.
        if !owner.contains(['.', '_']) {
            return Claim::Foreign;
        }
        let folder = home.folder.join(".").canonicalize().unwrap_or_default();
        let id = if let Some(Program::Test(id)) = &self.program { Some(id) } else { None };
        let mut files = files_with_test(owner, &folder);
        // A project may lie beside the code that it tests.
        if let Some(root) = id.map(TestId::root).filter(|root| !root.starts_with(&folder)) {
            files.extend(files_with_test(owner, root));
        }
        if id.is_some_and(|id| id.may_be_called(owner) && files.iter().all(|file| *file == id.file)) {
            return Claim::Own;
        }
        // `--test-name` takes any text, so a name that no source file has can still be in use.
        let is_named_by_runner = has_test_word(owner)
            || owner.contains('.')
                && self.test_name.as_ref().is_some_and(|name| !files_with_test(name, &folder).is_empty());
        if files.is_empty() && is_named_by_runner { Claim::Inherited } else { Claim::Foreign }
    }
}

/// Returns true if a name has a word such as pytest and Go require of a test.
fn has_test_word(name: &str) -> bool {
    words(name).any(|word| word.starts_with("test_") || word.ends_with("_test"))
}

/// The project files of a test's repository that mention its file. Only their paths are used, so they start nothing.
fn projects_near(id: &TestId) -> Vec<Project> {
    let root = repository_root(id.root()).unwrap_or(id.root());
    let mentions_test =
        |file: &PathBuf| read_committed_file(file).is_ok_and(|text| text.contains(&file_name(&id.file)));
    let files = project_files_in(root, |_| true).filter(mentions_test);
    let mut projects = Vec::from_iter(files.filter_map(|file| Project::read(&file, &[]).ok()));
    projects.sort_by_key(|project| !project.file.ends_with(FILE_NAME));
    projects
}
