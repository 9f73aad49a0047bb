//! Says what a result leaves out because the system declares that it cannot do it.

use crate::input::batches::PreparedScenario;
use whitewater_sim::replica::Limitation;

/// What was not tested and why, for each limitation of the systems that run these scenarios.
pub(crate) fn declared_gaps(rows: &[PreparedScenario<'_>]) -> Vec<(String, String)> {
    let batches = rows.iter().filter_map(|row| row.batch.as_ref().ok());
    let mut gaps = Vec::new();
    for limitation in batches.flat_map(|batch| (batch.runner)().limitations()) {
        let (what, declaration) = match limitation {
            Limitation::NoPersistence => (
                "restarts, random crashes, disk faults and durability".to_owned(),
                "that it has no persistence",
            ),
            Limitation::NoPreloading => {
                ("scenarios that start with prepared logs".to_owned(), "that it cannot load them")
            }
            Limitation::MinNodes(min) => (format!("clusters of fewer than {min} voters"), "that minimum"),
            Limitation::Kit => continue,
            other => (format!("{other:?}"), "that limitation"),
        };
        let gap = (what, format!("the system declares {declaration}"));
        if !gaps.contains(&gap) {
            gaps.push(gap);
        }
    }
    gaps
}
