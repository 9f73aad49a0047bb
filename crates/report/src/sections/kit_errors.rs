//! Names the errors that a kit finds in the Raft that it hosts. A kit can only end the step, so they all count as `panicked`.

use whitewater_check::property::Property;

/// A phrase of the error's first line, and the heading for it.
const HEADINGS: [(&str, &str); 15] = [
    ("AdapterError: ", "the test's own code has an error"),
    ("which do not join what it has saved", "log has a gap or overlaps its snapshot"),
    (" at the last save; ", "state differs after a restart"),
    (" at the last write; ", "state differs after a restart"),
    ("a crash between two writes turned", "term or vote lost in a crash"),
    ("has not called File.Sync", "files are written without fsync"),
    ("has lost its data; ", "snapshot has lost its data"),
    ("has the data of index", "snapshot has the data of another index"),
    ("the Raft reported success for", "uncommitted command reported as successful"),
    ("the Raft has acknowledged", "uncommitted command reported as successful"),
    ("Start returned index", "Start and applyCh disagree"),
    (", but Inspect s", "Raft reports another state than it has"),
    ("there is no method", "RPC has no handler"),
    ("serves no method", "RPC has no handler"),
    ("labrpc does not", "RPC does not fit its handler"),
];

pub(super) fn kit_error_heading(property: Property, detail: &str) -> Option<&'static str> {
    let message = detail.lines().next().filter(|_| property == Property::Panicked)?;
    HEADINGS.into_iter().find(|(phrase, _)| message.contains(phrase)).map(|(_, heading)| heading)
}
