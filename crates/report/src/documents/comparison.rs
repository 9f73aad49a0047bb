//! The table of a comparison, as a part of the document of `run`.

use crate::encoding::big_numbers::DecimalString;
use serde::Serialize;
use std::collections::BTreeMap;

#[derive(Debug, Serialize)]
pub(crate) struct ComparisonJson {
    /// In the order of the document's `scenarios`.
    pub variants: Vec<VariantJson>,
    pub notes: Vec<String>,
}

#[derive(Debug, Serialize)]
pub(crate) struct VariantJson {
    pub name: String,
    /// The `--set` arguments that select the variant.
    pub settings: Vec<String>,
    pub result: &'static str,
    pub columns: BTreeMap<String, CellJson>,
    pub worst_seed: Option<DecimalString>,
    pub replay: Option<String>,
}

#[derive(Debug, Serialize)]
pub(crate) struct CellJson {
    pub unit: &'static str,
    pub value: Option<f64>,
    pub margin: Option<f64>,
    pub best: Option<bool>,
}
