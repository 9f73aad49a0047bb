//! Enums for the command-line options that take one of a fixed set of values. The doc comment of
//! each variant is its `--help` text.

use clap::ValueEnum;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use whitewater_report::failure::TraceMode;
use whitewater_report::trace::TraceStyle;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ColorMode {
    Auto,
    #[value(aliases = ["on", "true"])]
    Always,
    #[value(aliases = ["off", "false"])]
    Never,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum TraceDetail {
    Short,
    Full,
    #[value(aliases = ["off", "false"])]
    None,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum OutputFormat {
    /// Human-readable text
    Human,
    /// One JSON document
    Json,
    /// One JSON object per line, streamed
    Ndjson,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ShrinkFormat {
    /// Human-readable text
    Human,
    /// One JSON document
    Json,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum RunFormat {
    /// Human-readable text
    Human,
    /// One JSON document
    Json,
    /// One JSON object per line, streamed
    Ndjson,
    /// JUnit XML, one test suite per scenario
    Junit,
    /// Annotations for GitHub Actions
    Github,
    #[value(skip)]
    Csv,
    #[value(skip)]
    Markdown,
}

impl RunFormat {
    /// Returns true for the formats of a comparison's table, which only `run` has.
    pub(crate) fn is_table(self) -> bool {
        matches!(self, Self::Csv | Self::Markdown)
    }

    /// Parses the `--format` of `run`.
    pub(crate) fn parser_with_tables() -> impl TypedValueParser<Value = Self> {
        let tables = [
            PossibleValue::new("csv").help("The table of a comparison, for a spreadsheet"),
            PossibleValue::new("markdown").help("The table of a comparison, for a pull request"),
        ];
        let values = Self::value_variants().iter().filter_map(Self::to_possible_value).chain(tables);
        PossibleValuesParser::new(values).map(|name| match name.as_str() {
            "csv" => Self::Csv,
            "markdown" => Self::Markdown,
            name => Self::from_str(name, false).expect("the name is a possible value"),
        })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum SchemaKind {
    /// Scenario files
    Scenarios,
    /// The line protocol of --program
    Program,
    /// The line protocol of --machine, in Markdown
    Machine,
    /// The line protocol of --store, in Markdown
    Store,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Language {
    Python,
    Go,
    Java,
    Rust,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Debugger {
    Pdb,
    #[value(alias = "delve")]
    Dlv,
    Gdb,
    Lldb,
    /// Print a command for any other debugger, or for an IDE
    Other,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum SchemaFormat {
    /// JSON Schema
    Json,
    /// A reference of all fields
    Markdown,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ProgressMode {
    /// A bar on a terminal, else plain lines; none with --quiet
    Auto,
    /// A bar; plain lines without a terminal
    Bar,
    /// Plain lines at increasing intervals
    Plain,
    /// No progress output
    #[value(aliases = ["off", "false"])]
    None,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum StopCondition {
    /// At the first violation of a protocol invariant or a safety property
    Early,
    /// At the first violation of a safety property
    Outcome,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum JournalMode {
    #[value(alias = "true")]
    On,
    #[value(alias = "false")]
    Off,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ListTopic {
    /// Scenarios to run
    Scenarios,
    /// Raft implementations for --system, and their options
    Systems,
    /// Safety properties, liveness and protocol invariants
    Properties,
    /// Faults and other actions for a scenario's timeline
    Faults,
    /// Planted bugs for --bug
    Bugs,
    /// Notable events that a scenario can expect or forbid
    Markers,
    /// Quantities that a scenario can measure
    Measures,
}

/// Chooses how much of a run's trace to print, from the `--trace` and `--verbose` options.
pub(crate) fn select_trace_mode(trace: Option<TraceDetail>, verbose: bool) -> TraceMode {
    match trace {
        None if verbose => TraceMode::LastLines,
        None => TraceMode::Story,
        Some(TraceDetail::None) => TraceMode::Nothing,
        Some(TraceDetail::Short) => TraceMode::All(TraceStyle::Short),
        Some(TraceDetail::Full) => TraceMode::All(TraceStyle::Full),
    }
}
