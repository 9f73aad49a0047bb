//! The argument of `--vary`.

use serde_json::Value;
use whitewater_scenario::VARIANT_PATH;
use whitewater_scenario::scenario::setting::takes_text;

/// A path and the values that it takes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Axis {
    pub(crate) path: String,
    pub(crate) values: Vec<String>,
}

impl Axis {
    /// Parses the argument of `--vary`. A comma inside brackets or quotes belongs to its value.
    pub(crate) fn parse(argument: &str) -> Result<Self, String> {
        const EXAMPLE: &str = "such as pre_vote=false,true";
        let (path, text) = argument.split_once('=').ok_or_else(|| format!("expected PATH=A,B, {EXAMPLE}"))?;
        let (mut depth, mut is_quoted, mut is_escaped) = (0_usize, false, false);
        let is_separator = |character| {
            match character {
                _ if std::mem::take(&mut is_escaped) => {}
                '\\' if is_quoted => is_escaped = true,
                '"' => is_quoted = !is_quoted,
                '[' | '{' if !is_quoted => depth += 1,
                ']' | '}' if !is_quoted => depth = depth.saturating_sub(1),
                _ => return character == ',' && depth == 0 && !is_quoted,
            }
            false
        };
        let values = Vec::from_iter(text.split(is_separator).map(|value| value.trim().to_owned()));
        if depth > 0 || is_quoted {
            return Err("a bracket or a quote is not closed".to_owned());
        }
        if values.len() < 2 || values.iter().any(String::is_empty) {
            return Err(format!(
                "expected two or more values between commas, {EXAMPLE}; for one value, use --set"
            ));
        }
        let is_digit_group =
            |value: &str| value.starts_with('0') && value.bytes().take_while(u8::is_ascii_digit).count() == 3;
        if let Some(pair) = values
            .windows(2)
            .find(|pair| pair[0].parse::<u16>().is_ok() && is_digit_group(&pair[1]) && !takes_text(path))
        {
            return Err(format!(
                "each comma starts a value, so `{}` is two; for one, write {}",
                pair.join(","),
                pair.concat()
            ));
        }
        if let Some((_, value)) =
            values.iter().enumerate().find(|(index, value)| values[..*index].contains(value))
        {
            return Err(format!("`{value}` is listed twice"));
        }
        if matches!(path.trim(), "seed" | "seeds") {
            return Err("all variants run the same seeds; choose them with --seeds".to_owned());
        }
        Ok(Self { path: path.trim().to_owned(), values })
    }

    /// Shows a value without JSON's punctuation where that is unambiguous: `150ms-300ms`.
    pub(crate) fn label(&self, value: &str) -> String {
        match serde_json::from_str(value) {
            Ok(Value::String(text)) => text,
            _ if self.path == VARIANT_PATH => value.to_owned(),
            Ok(Value::Array(pair)) if pair.len() == 2 && self.path == "election_timeout" => {
                format!("{}-{}", self.label(&pair[0].to_string()), self.label(&pair[1].to_string()))
            }
            _ => value.replace('"', ""),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_split_only_at_outer_commas() {
        let axis = Axis::parse(r#"a=["1s","2s"], {"b": [1, 2]},"x,\"],y",5"#).unwrap();
        assert_eq!(axis.values, [r#"["1s","2s"]"#, r#"{"b": [1, 2]}"#, r#""x,\"],y""#, "5"]);
        for invalid in ["a", "a=1", "a=1,", "a=1,1", "a=500,1,000", "a=1,000ms,2s", "a=[1,2", "seed=1,2"] {
            assert!(Axis::parse(invalid).is_err(), "{invalid}");
        }
    }
}
