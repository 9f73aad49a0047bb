//! Chooses the rows of an explanation that a small terminal shows.

/// What a row says.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// One or more requests. The operations below it belong to the last of them.
    Request,
    /// A file operation that worked, and that the crash has kept.
    Operation,
    /// A file operation that the crash has lost, at least in part.
    Loss,
    /// A file operation with an injected error.
    Error,
    /// A crash or a flipped bit.
    Marker,
}

impl Role {
    fn is_operation(self) -> bool {
        matches!(self, Self::Operation | Self::Loss | Self::Error)
    }
}

pub(super) struct Row {
    pub(super) role: Role,
    pub(super) text: String,
}

/// Keeps the most important rows, and replaces each stretch of the others with one line.
pub(super) fn abridge(rows: &[Row], max_lines: usize) -> Vec<String> {
    let with_role = |role| (0..rows.len()).filter(move |position| rows[*position].role == role);
    let causes = Vec::from_iter(with_role(Role::Error).take(1).chain(with_role(Role::Loss).take(1)));
    let by_importance = (with_role(Role::Marker).chain(causes.iter().copied()))
        .chain(with_role(Role::Request).next_back())
        .chain(rows.iter().rposition(|row| row.role.is_operation()))
        .chain(with_role(Role::Marker).filter_map(|position| position.checked_sub(1)))
        .chain(with_role(Role::Loss).next_back())
        .chain(with_role(Role::Request).next())
        // What follows an error or a loss usually shows what has relied on that operation.
        .chain((1..=2).flat_map(|distance| causes.iter().map(move |position| position + distance)))
        .chain((0..rows.len()).rev().take(max_lines));
    let mut is_shown = vec![rows.len() <= max_lines; rows.len()];
    for position in by_importance.filter(|position| *position < rows.len()) {
        let mut candidate = is_shown.clone();
        let request = rows[..=position].iter().rposition(|row| !row.role.is_operation());
        (candidate[position], candidate[request.unwrap_or(0)]) = (true, true);
        if lines(rows, &candidate).len() <= max_lines {
            is_shown = candidate;
        }
    }
    lines(rows, &is_shown)
}

fn lines(rows: &[Row], is_shown: &[bool]) -> Vec<String> {
    let line = |stretch: &[(&Row, &bool)]| match stretch {
        [(row, _)] => row.text.clone(),
        _ if stretch.iter().all(|(row, _)| row.role.is_operation()) => {
            "  … more operations; -v shows all".to_owned()
        }
        _ => "… more requests; -v shows all".to_owned(),
    };
    Vec::from_iter(rows.iter().zip(is_shown)).chunk_by(|a, b| !a.1 && !b.1).map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each row's text is its letter and its position.
    fn abridged(letters: &str, max_lines: usize) -> String {
        let roles = [Role::Request, Role::Operation, Role::Loss, Role::Error, Role::Marker];
        let row = |(position, letter): (usize, char)| Row {
            role: roles["ROLEM".find(letter).unwrap()],
            text: format!("{letter}{position}"),
        };
        let lines = abridge(&Vec::from_iter(letters.chars().enumerate().map(row)), max_lines);
        Vec::from_iter(lines.iter().filter_map(|line| line.split_whitespace().next())).join(" ")
    }

    #[test]
    fn rows_that_fit_are_all_shown() {
        assert_eq!(abridged("RROOROM", 7), "R0 R1 O2 O3 R4 O5 M6");
    }

    #[test]
    fn last_operations_keep_their_request() {
        assert_eq!(abridged("RRRROOOOOOOOM", 7), "R0 … R3 … O10 O11 M12");
    }

    #[test]
    fn early_error_and_loss_stay_visible() {
        assert_eq!(abridged("RRREOOOORLOOOROOOOOOM", 9), "R0 R1 R2 E3 … R8 L9 … M20");
    }
}
