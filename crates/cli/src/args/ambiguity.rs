//! Finds the lists on the command line that have two plausible meanings.

use crate::args::values::without_separators;
use crate::args::vary::Axis;
use clap::ArgMatches;

/// Returns a warning for each such argument of a subcommand.
pub(crate) fn warnings(matches: &ArgMatches) -> Vec<String> {
    let texts =
        |id| matches.try_get_raw(id).ok().flatten().into_iter().flatten().filter_map(|it| it.to_str());
    texts("seeds").filter_map(for_seeds).chain(texts("vary").filter_map(for_axis)).collect()
}

fn for_seeds(text: &str) -> Option<String> {
    let joined = without_separators(text)?;
    Some(format!(
        "`--seeds {text}` is read as a list of seeds; for one number, write `--seeds {joined}`, and for the list, `--seeds '{}'`",
        text.replace(',', ", ")
    ))
}

fn for_axis(argument: &str) -> Option<String> {
    let Axis { path, values } = Axis::parse(argument).ok()?;
    let bare = values.iter().find(|value| value.parse::<f64>().is_ok_and(|number| number > 0.0))?;
    values.last()?.ends_with('%').then(|| {
        format!("in `--vary {path}`, `{bare}` is a share of 1, since `%` belongs to one value; for a percentage, write `{bare}%`")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::values::parse_seeds;
    use whitewater_campaign::format_number;

    #[test]
    fn count_with_thousands_separators_is_never_a_list_in_silence() {
        for count in (1_000_u64..3_000_000).step_by(1_250) {
            for start in ["", "1..", "1-"] {
                let text = format!("{start}{}", format_number(count));
                let complaint = parse_seeds(&text).err().or_else(|| for_seeds(&text)).unwrap_or_default();
                assert!(complaint.contains(&format!("--seeds {start}{count}")), "{text}: {complaint}");
            }
        }
        for list in ["1500", "1,5,9", "1, 500", "1000,2000", "1..3,7"] {
            assert!(parse_seeds(list).is_ok() && for_seeds(list).is_none(), "{list}");
        }
    }

    #[test]
    fn percent_sign_after_bare_numbers_gets_a_warning() {
        assert!(for_axis("loss=0,0.5,1%").unwrap().contains("`0.5%`"));
        assert_eq!(["loss=0,1%", "loss=0.1%,1%", "loss=0.1,0.2"].map(for_axis), [None, None, None]);
    }
}
