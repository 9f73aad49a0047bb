//! Formats a comparison for programs: as JSON and as CSV.

use crate::ci::markdown::label;
use crate::comparison::{Column, Comparison, Row};
use crate::documents::comparison::{CellJson, ComparisonJson, VariantJson};
use crate::documents::run_json::{CommandSummary, Document, comparison_line};
use crate::encoding::big_numbers::DecimalString;
use crate::sections::failure::TraceMode;
use crate::sections::measures::unit_name;
use crate::text::format::printable;
use whitewater_scenario::measure::Quantity;

impl Column {
    fn key(self) -> String {
        format!("{}_{}", self.measure.name(), self.statistic_name())
    }

    /// Nanoseconds are whole, and other values have a few decimals, so that the digits do not depend on the
    /// platform's trigonometry.
    fn round(self, value: f64) -> f64 {
        let scale = if self.measure.quantity() == Quantity::Time { 1.0 } else { 1e6 };
        (value * scale).round() / scale
    }
}

impl Comparison<'_> {
    /// The JSON document of `run`, with each variant as a scenario, and the table.
    #[must_use]
    pub fn to_json(&self, trace_mode: TraceMode, totals: CommandSummary) -> String {
        let results = Vec::from_iter(self.rows.iter().map(|row| (row.variant.subject, row.variant.summary)));
        Document::new(&results, trace_mode, totals).with_comparison(self.table_json()).to_json()
    }

    /// The table as one line of JSON.
    #[must_use]
    pub fn to_json_line(&self) -> String {
        comparison_line(self.table_json())
    }

    fn table_json(&self) -> ComparisonJson {
        let variant_json = |row: &Row<'_>| {
            let cells = self.columns.iter().zip(&row.cells).map(|(column, cell)| {
                let [value, margin] =
                    [cell.value, cell.margin].map(|number| number.map(|number| column.round(number)));
                (
                    column.key(),
                    CellJson { unit: unit_name(column.measure), value, margin, best: cell.is_best },
                )
            });
            VariantJson {
                name: row.name.clone(),
                settings: row.variant.subject.asked.settings.clone(),
                result: label(&row.worst_item),
                columns: cells.collect(),
                worst_seed: row.worst_seed().map(DecimalString),
                replay: row.replay_command(),
            }
        };
        ComparisonJson {
            variants: self.rows.iter().map(variant_json).collect(),
            notes: self.notes().into_iter().map(|(_, note)| note).collect(),
        }
    }

    /// One line per variant, with times in seconds. A field is empty if it has no value.
    #[must_use]
    pub fn to_csv(&self) -> String {
        let mut headings = Vec::from_iter(self.axes.iter().map(|axis| csv_text(axis)));
        headings.extend(["result", "runs"].map(str::to_owned));
        for column in &self.columns {
            let (key, unit) =
                (column.key(), if column.measure.quantity() == Quantity::Time { "_s" } else { "" });
            headings.push(format!("{key}{unit}"));
            if column.has_noise() {
                headings.extend([format!("{key}_margin{unit}"), format!("{key}_best")]);
            }
        }
        headings.push("worst_seed".to_owned());
        let lines = [headings].into_iter().chain(self.rows.iter().map(|row| self.csv_fields(row)));
        lines.map(|fields| fields.join(",") + "\n").collect()
    }

    fn csv_fields(&self, row: &Row<'_>) -> Vec<String> {
        let mut fields = Vec::from_iter(row.variant.choices.iter().map(|choice| csv_text(choice)));
        fields.extend([label(&row.worst_item).to_owned(), row.variant.summary.totals.runs.to_string()]);
        for (column, cell) in self.columns.iter().zip(&row.cells) {
            let divisor = match column.measure.quantity() {
                Quantity::Time => 1e9,
                Quantity::Ratio => Quantity::RATIO_SCALE as f64,
                Quantity::PerSecond | Quantity::Size | Quantity::Count => 1.0,
            };
            let number = |value: Option<f64>| {
                value.map(|value| (column.round(value) / divisor).to_string()).unwrap_or_default()
            };
            fields.push(number(cell.value));
            if column.has_noise() {
                fields.extend([
                    number(cell.margin),
                    cell.is_best.map(|is_best| is_best.to_string()).unwrap_or_default(),
                ]);
            }
        }
        fields.push(row.worst_seed().map(|seed| seed.to_string()).unwrap_or_default());
        fields
    }
}

/// Quotes a user's text. An apostrophe keeps a spreadsheet from evaluating it as a formula.
fn csv_text(text: &str) -> String {
    let text = printable(text);
    let guard = if text.trim_start().starts_with(['=', '+', '-', '@']) { "'" } else { "" };
    format!("\"{guard}{}\"", text.replace('"', "\"\""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn csv_names_are_neither_split_nor_evaluated() {
        assert_eq!(csv_text(r#"a, "b""#), r#""a, ""b""""#);
        assert_eq!(
            [" =1+1", "+a", "-a", "@a"].map(csv_text),
            [r#""' =1+1""#, r#""'+a""#, r#""'-a""#, r#""'@a""#]
        );
    }
}
