//! Writes the lines of a Markdown table.

/// The alignment of a column.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Align {
    Left,
    Right,
}

/// Formats the header row and the delimiter row of a Markdown table.
pub(crate) fn header<'a>(columns: impl IntoIterator<Item = (&'a str, Align)>) -> String {
    let delimiter = |align| match align {
        Align::Left => "---|",
        Align::Right => "--:|",
    };
    let (titles, delimiters): (Vec<_>, String) =
        columns.into_iter().map(|(title, align)| (title, delimiter(align))).unzip();
    format!("{}|{delimiters}\n", row(titles))
}

/// Formats one table row. The cells are already Markdown, so only `|` is escaped.
pub(crate) fn row(cells: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let cells: Vec<String> = cells.into_iter().map(|cell| cell.as_ref().replace('|', "\\|")).collect();
    format!("| {} |\n", cells.join(" | "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markdown_table_sets_column_alignment_and_escapes_pipes() {
        let table = header([("a", Align::Left), ("b", Align::Right)]) + &row(["`x|y`", "1"]);
        assert_eq!(table, "| a | b |\n|---|--:|\n| `x\\|y` | 1 |\n");
    }
}
