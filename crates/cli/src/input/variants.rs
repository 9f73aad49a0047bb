//! Lists the variants to compare: those of the scenario file, combined with every `--vary`. A command that compares
//! nothing runs each variant of a file as a scenario of its own.

use crate::args::{Axis, OverrideArgs};
use crate::error::CliError;
use crate::input::batches::load_variant;
use crate::input::load::LoadedScenario;
use whitewater_report::subject::{variant_setting, variant_value};
use whitewater_scenario::{MAX_VARIANTS, VARIANT_PATH, section_of};
use whitewater_systems::SystemEntry;

/// Adds the variants of each scenario after it.
pub(crate) fn with_variants(
    scenarios: Vec<LoadedScenario>,
    changes: &OverrideArgs,
    program: &str,
    systems: &[SystemEntry],
) -> Result<Vec<LoadedScenario>, CliError> {
    let mut all = Vec::new();
    for base in scenarios {
        let load = |variant: &String| {
            let mut changes = changes.clone();
            let name = variant_scenario_name(base.scenario.name(), variant);
            changes.settings.extend([variant_setting(variant), format!("name={name}")]);
            Ok(LoadedScenario {
                name: format!("{} ({variant})", base.name),
                variant: Some(variant.clone()),
                is_named_explicitly: base.is_named_explicitly,
                ..load_variant(&base.file, &changes, program, systems)?
            })
        };
        let variants: Vec<_> = base.scenario.variants().iter().map(load).collect::<Result<_, CliError>>()?;
        all.push(base);
        all.extend(variants);
    }
    Ok(all)
}

/// Capsules, regressions and known failures find their scenario by its name, so each variant needs its own.
fn variant_scenario_name(base: &str, variant: &str) -> String {
    const MAX_NAME_LENGTH: usize = 64;
    let name = format!("{base}/{variant}");
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "-_/".contains(c);
    if name.len() <= MAX_NAME_LENGTH && name.chars().all(is_allowed) {
        return name;
    }
    // A variant's name may be any text.
    let hash = format!("-{:08x}", crc32fast::hash(name.as_bytes()));
    let allowed = name.chars().map(|c| c.to_ascii_lowercase()).filter(|c| is_allowed(*c));
    allowed.take(MAX_NAME_LENGTH - hash.len()).chain(hash.chars()).collect()
}

/// One row of a comparison.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct VariantChoice {
    /// Its value on each axis, for display.
    pub(crate) labels: Vec<String>,
    /// The `--set` arguments that select it.
    pub(crate) settings: Vec<String>,
}

/// The axes of a comparison: the file's variants, unless `--vary` picks some of them, and then the varied paths.
pub(crate) fn axes(variant_names: &[String], varied: &[Axis]) -> Vec<Axis> {
    let (mut axes, paths): (Vec<_>, Vec<_>) =
        varied.iter().cloned().partition(|axis| axis.path == VARIANT_PATH);
    if axes.is_empty() && !variant_names.is_empty() {
        axes.push(Axis {
            path: VARIANT_PATH.to_owned(),
            values: variant_names.iter().map(|name| variant_value(name)).collect(),
        });
    }
    axes.extend(paths);
    axes
}

/// The path without the section or the system, which `--vary` does not need.
fn short_name(path: &str) -> &str {
    match path.split_once('.') {
        Some(("system", rest)) => rest.split_once('.').map_or(path, |(_, option)| option),
        Some((section, name)) if section_of(name) == Some(section) => name,
        _ => path,
    }
}

/// Every combination of the axes' values. The last axis changes fastest.
pub(crate) fn combinations(axes: &[Axis]) -> Result<Vec<VariantChoice>, CliError> {
    if let Some((_, axis)) = axes.iter().enumerate().find(|(index, axis)| {
        axes[..*index].iter().any(|other| short_name(&other.path) == short_name(&axis.path))
    }) {
        return Err(CliError::usage(format!("--vary: `{}` is varied twice", axis.path))
            .with_help("list all its values in one --vary"));
    }
    let count = axes.iter().fold(1_u128, |count, axis| count.saturating_mul(axis.values.len() as u128));
    if count > MAX_VARIANTS as u128 {
        let factors =
            Vec::from_iter(axes.iter().map(|axis| format!("{} of {}", axis.values.len(), axis.path)));
        let message =
            format!("too many variants: {count} ({}); the max is {MAX_VARIANTS}", factors.join(" times "));
        return Err(
            CliError::usage(message).with_help("vary fewer values at a time, and fix the others with --set")
        );
    }
    let mut choices = vec![VariantChoice::default()];
    for axis in axes {
        let with_value = |choice: &VariantChoice, value: &String| VariantChoice {
            labels: [&choice.labels[..], &[axis.label(value)]].concat(),
            settings: [&choice.settings[..], &[format!("{}={value}", axis.path)]].concat(),
        };
        choices = choices
            .iter()
            .flat_map(|choice| axis.values.iter().map(|value| with_value(choice, value)))
            .collect();
    }
    Ok(choices)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variants_of_the_file_are_combined_with_each_varied_value() {
        let timeouts = Axis::parse(r#"election_timeout=["1s","2s"],["2s","4s"]"#).unwrap();
        let choices = combinations(&axes(&["a".to_owned(), "[b".to_owned()], &[timeouts])).ok().unwrap();
        assert_eq!(choices.len(), 4);
        assert_eq!(choices[2].labels, ["[b", "1s-2s"]);
        assert_eq!(choices[2].settings, [r#"variant="[b""#, r#"election_timeout=["1s","2s"]"#]);
    }
}
