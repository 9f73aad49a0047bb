//! Applies overrides to a file's text: those of `--set`, and those of the variant that `--set variant=NAME` selects.
//!
//! A path may be a short name. `loss` stands for `network.loss`, and `pre_vote` for that option of the scenario's system.
//! A short name at the top level of the file is applied in the same way.

use crate::file::ScenarioFile;
use crate::file::short_names::{KNOWN_OPTIONS, are_equal, field_names, section_of, sections};
use crate::file::system::DEFAULT_SYSTEM;
use crate::syntax::lexer::looks_like_node_name;
use crate::syntax::patch::PatchedText;
use crate::syntax::path::PathStep;
use crate::syntax::problem::Problem;
use crate::syntax::setting::Setting;
use crate::syntax::spans::{JsonContents, JsonField, JsonNode};
use crate::syntax::suggest::closest_match;
use std::ops::Range;

/// The path that selects a variant.
pub const VARIANT_PATH: &str = "variant";

/// Applies overrides one after another.
pub(super) struct Overrider<'a> {
    pub(super) text: &'a mut PatchedText,
    /// Whether an option of the system was set by its short name.
    pub(super) has_short_options: bool,
    /// The options from the top level of the file. They name no system, so they apply to whichever is chosen.
    top_level_options: Vec<FileSetting>,
    /// False while `system` is absent, or exists only to hold options that were set by their short names.
    has_named_system: bool,
}

/// A problem, and the index of the source that its range refers to.
pub(super) type SourcedProblem = (usize, Problem);

/// An override in a variant or at the top level, and where it is written.
#[derive(Clone)]
struct FileSetting {
    argument: String,
    source_index: usize,
    range: Range<usize>,
}

impl<'a> Overrider<'a> {
    pub(super) fn new(text: &'a mut PatchedText) -> Self {
        Self { text, has_short_options: false, top_level_options: Vec::new(), has_named_system: false }
    }

    /// Moves each short name at the top level of the file to its full path.
    pub(super) fn move_short_names(&mut self) -> Vec<SourcedProblem> {
        let Ok(file) = JsonNode::parse(self.text.text()) else { return Vec::new() };
        self.has_named_system = file.field("system").is_some();
        let mut settings = Vec::new();
        for field in file.object_fields() {
            let is_option = field.name == "bug" || KNOWN_OPTIONS.contains(&field.name.as_str());
            if is_option || section_of(&field.name).is_some() {
                self.collect_settings(&file, "", field, &mut settings);
                self.top_level_options.extend(settings.last().filter(|_| is_option).cloned());
                self.text.remove_element(field.range());
            }
        }
        settings.iter().filter_map(|setting| self.add_unless_set(setting).err()).collect()
    }

    /// Adds a setting from the top level. Fails if its full path has another value, which then stays.
    fn add_unless_set(
        &mut self,
        FileSetting { argument, source_index, range }: &FileSetting,
    ) -> Result<(), SourcedProblem> {
        let located = |message| (*source_index, Problem::new(range.clone(), message));
        let setting =
            self.expand_short_name(&Setting::parse(argument).map_err(|error| located(error.message))?);
        let Ok(file) = JsonNode::parse(self.text.text()) else { return Ok(()) };
        let names = setting.field_names().expect("a short name has no index");
        let Some(other) = names.iter().try_fold(&file, |node, name| node.field(name)) else {
            // This fails only inside a malformed value, which the deserializer reports.
            _ = self.text.apply_override(*source_index, &setting, Some(range.clone()));
            return Ok(());
        };
        let other = &self.text.text()[other.range.clone()];
        if are_equal(other, setting.as_text()) {
            return Ok(());
        }
        Err(located(set_twice_message(&names, other)))
    }

    /// Applies an override. `location` is where it is written, unless it is an argument.
    fn set(
        &mut self,
        source_index: usize,
        setting: &Setting,
        location: Option<Range<usize>>,
    ) -> Result<(), Problem> {
        if let Some(["system", path @ ..]) = setting.field_names().as_deref() {
            if let Some(name) = path.first().filter(|_| !self.has_named_system) {
                self.give_short_options_to(name);
            }
            self.has_named_system = true;
        }
        let setting = self.expand_short_name(setting);
        self.text.apply_override(source_index, &setting, location)?;
        if setting.field_names().is_some_and(|names| names == ["system"]) {
            for option in self.top_level_options.clone() {
                // The override's own value wins.
                _ = self.add_unless_set(&option);
            }
        }
        Ok(())
    }

    /// Renames the default system, which has held the options that name none.
    fn give_short_options_to(&mut self, system: &str) {
        let Ok(file) = JsonNode::parse(self.text.text()) else { return };
        if let [default_system] = file.fields_of("system") {
            let name = serde_json::Value::from(system).to_string();
            self.text.substitute([(default_system.key_range.clone(), name)]);
        }
    }

    /// Applies the `--set` argument with this 1-based position.
    pub(super) fn apply(&mut self, position: usize, setting: &Setting) -> Result<(), SourcedProblem> {
        if setting.field_names().is_some_and(|names| names == [VARIANT_PATH]) {
            return self.select_variant(position, setting);
        }
        self.set(position, setting, None).map_err(|problem| (position, problem))
    }

    fn select_variant(&mut self, position: usize, selection: &Setting) -> Result<(), SourcedProblem> {
        // Excessive nesting is reported later, when the file is deserialized.
        let Ok(file) = JsonNode::parse(self.text.text()) else { return Ok(()) };
        let variants = file.field("variants");
        let fields = variants.map_or(&[][..], JsonNode::object_fields);
        let name =
            serde_json::from_str(selection.as_text()).unwrap_or_else(|_| selection.as_text().to_owned());
        let (Some(variants), Some(variant)) = (variants, fields.iter().find(|field| field.name == name))
        else {
            let names = Vec::from_iter(fields.iter().map(|field| format!("`{}`", field.name)));
            let message = if names.is_empty() {
                "the scenario has no `variants`".to_owned()
            } else {
                format!("unknown variant `{name}`, expected one of {}", names.join(", "))
            };
            return Err((position, Problem::new(selection.value_range(), message)));
        };
        if !matches!(variant.value.contents, JsonContents::Object(_)) {
            let (source_index, range) = self.text.source_range_of(&variant.value.range);
            return Err((source_index, Problem::new(range, "expected an object with overrides")));
        }
        let mut settings = Vec::new();
        for field in variant.value.object_fields() {
            self.collect_settings(&file, "", field, &mut settings);
        }
        // What remains is one ordinary scenario.
        self.text.blank_out(variants.range.start + 1..variants.range.end - 1);
        let mut earlier_settings: Vec<Setting> = Vec::new();
        for FileSetting { argument, source_index, range } in settings {
            let located = |message| (source_index, Problem::new(range.clone(), message));
            let setting = Setting::parse(&argument).map_err(|error| located(error.message))?;
            let first_name = setting.path()[0].to_path_step();
            if matches!(first_name, PathStep::Field(VARIANT_PATH | "variants" | "seed" | "seeds" | "found")) {
                return Err(located(
                    "a variant cannot change this: all variants run the same seeds".to_owned(),
                ));
            }
            let full = self.expand_short_name(&setting);
            let conflicts = |other: &&Setting| {
                other.field_names() == full.field_names() && !are_equal(other.as_text(), full.as_text())
            };
            if let (Some(names), Some(other)) = (full.field_names(), earlier_settings.iter().find(conflicts))
            {
                return Err(located(set_twice_message(&names, other.as_text())));
            }
            earlier_settings.push(full);
            self.set(source_index, &setting, Some(range.clone()))
                .map_err(|problem| located(problem.message))?;
        }
        Ok(())
    }

    /// Lists the overrides in one field of a variant. An object for a section such as `network` changes only the
    /// fields that it names, because its author would not expect the others to return to their defaults.
    fn collect_settings(
        &self,
        file: &JsonNode,
        prefix: &str,
        field: &JsonField,
        settings: &mut Vec<FileSetting>,
    ) {
        let path = format!("{prefix}{}", field.name);
        let (system, inner_fields) = (self.system_name(file), field.value.object_fields());
        let has_options = file.field("system").is_none_or(|system| !system.object_fields().is_empty());
        let is_section = sections().iter().any(|(section, _)| *section == path)
            || path == "system" && has_options && inner_fields.iter().all(|inner| inner.name == system)
            || path == format!("system.{system}");
        if is_section && !inner_fields.is_empty() {
            for inner in inner_fields {
                self.collect_settings(file, &format!("{path}."), inner, settings);
            }
        } else {
            let (source_index, range) =
                self.text.source_range_of(&(field.key_range.start..field.value.range.end));
            let argument = format!("{path}={}", &self.text.text()[field.value.range.clone()]);
            settings.push(FileSetting { argument, source_index, range });
        }
    }

    /// Gives a short name its full path. A misspelled field is left alone, so that the error suggests the right one.
    fn expand_short_name(&mut self, setting: &Setting) -> Setting {
        let (is_per_node, name) = match setting.field_names().as_deref() {
            Some(&[name]) => (false, name),
            Some(&[node, name]) if looks_like_node_name(node) => (true, name),
            _ => return setting.clone(),
        };
        if !is_per_node && !KNOWN_OPTIONS.contains(&name) {
            let top_level_fields = field_names::<ScenarioFile>();
            if top_level_fields.contains(&name) {
                return setting.clone();
            }
            if let Some(section) = section_of(name) {
                return setting.with_prefix(&[section]);
            }
            let could_be_option =
                name == "bug" || setting.as_json().is_some_and(|json| !json.starts_with(['"', '[']));
            if !could_be_option || closest_match(name, top_level_fields.iter().copied()).is_some() {
                return setting.clone();
            }
        }
        let Some(system) = self.make_room_for_options() else { return setting.clone() };
        self.has_short_options |= name != "bug";
        setting.with_prefix(&["system", &system])
    }

    /// Returns the name of the system, after giving it an object for options if it has a bare name.
    pub(super) fn make_room_for_options(&mut self) -> Option<String> {
        let file = JsonNode::parse(self.text.text()).ok()?;
        let system = self.system_name(&file);
        if let Some(bare_name) =
            file.field("system").filter(|node| self.text.text()[node.range.clone()].starts_with('"'))
        {
            self.text.insert(bare_name.range.end, ": {}}".to_owned());
            self.text.insert(bare_name.range.start, "{".to_owned());
        }
        Some(system)
    }

    fn system_name(&self, file: &JsonNode) -> String {
        let name = file.field("system").and_then(|system| match system.object_fields().first() {
            Some(field) => Some(field.name.clone()),
            None => serde_json::from_str(&self.text.text()[system.range.clone()]).ok(),
        });
        name.unwrap_or_else(|| DEFAULT_SYSTEM.to_owned())
    }
}

fn set_twice_message(names: &[&str], other_value: &str) -> String {
    format!("this is set twice: `{}` is {other_value}; remove one of them", names.join("."))
}

/// The names of a file's variants, in its order.
pub(super) fn variant_names(file: &JsonNode) -> Vec<String> {
    let variants = file.fields_of("variants");
    variants.iter().map(|variant| variant.name.clone()).collect()
}

/// An error about a byte range of the patched text.
pub(super) fn problem_at(text: &PatchedText, range: &Range<usize>, message: String) -> SourcedProblem {
    let (source_index, range) = text.source_range_of(range);
    (source_index, Problem::new(range, message))
}
