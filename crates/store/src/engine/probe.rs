//! Finds the limits that a store has not declared, and says what the limits leave untested.
//!
//! Only an error from a write to a new store counts as a limit. Whatever a store accepts, it must also load.

use crate::disk::image::Image;
use crate::engine::content::Content;
use crate::engine::history::History;
use crate::engine::host::{ErrorKind, Host};
use crate::engine::script::Step;
use crate::engine::violation::{Symptom, Violation};
use crate::protocol::{Declarations, LARGEST_BYTES, LARGEST_NUMBER, ORDINARY_BYTES, Part, REVISION};

/// The terms to try. Short workloads stay below the first.
const TERMS: [u64; 4] = [(1 << 16) + 1_000, (1 << 31) - 1, (1 << 32) - 1, LARGEST_NUMBER];

/// More entries than any workload appends.
const LONGEST_LOG: u64 = 10_000;

/// Returns the store's declarations, with the limits that its errors show.
pub fn probe_limits(host: &mut dyn Host) -> Declarations {
    let mut probe = Probe { declared: host.declarations().clone(), host };
    probe.declared.refusals.clear();
    // If the store fails in another way, the runs report that.
    probe.run();
    probe.declared
}

struct Probe<'a> {
    host: &'a mut dyn Host,
    declared: Declarations,
}

impl Probe<'_> {
    fn run(&mut self) -> Option<()> {
        let append = |size| Step::Append { sizes: vec![size] };
        let install = |size| Step::Install { size, ahead: 0 };
        let ordinary =
            [Step::Append { sizes: vec![300; 4] }, install(300), install(300), append(300), append(300)];
        (self.count_accepted("", &ordinary, Content::LETTERS)? == ordinary.len()).then_some(())?;
        let limits = self.declared.limits;
        if limits.binary.is_none() && self.declared.takes_binary() {
            let content = Content { is_binary: true, ..Content::LETTERS };
            self.declared.limits.binary =
                Some(self.count_accepted("binary", &ordinary, content)? == ordinary.len());
        }
        if limits.conflicts.is_none() && self.declared.takes_conflicts() && !self.declared.discards_conflicts
        {
            let steps = [ordinary[0].clone(), Step::Conflict { size: 300, back: 2 }];
            self.declared.limits.conflicts =
                Some(self.count_accepted("conflicts", &steps, Content::LETTERS)? == steps.len());
        }
        if limits.max_term.is_none() {
            let skips =
                TERMS.iter().zip([0].iter().chain(&TERMS)).map(|(term, previous)| term - previous - 1);
            let steps = Vec::from_iter(skips.flat_map(|skip| [Step::Term { skip }, append(1), install(1)]));
            let count =
                self.count_accepted("max_term", &steps, Content::LETTERS)? * TERMS.len() / steps.len();
            self.declared.limits.max_term = Some(TERMS[count.saturating_sub(1)]);
        }
        if limits.max_entry_bytes.is_none() && self.declared.keeps(Part::Log) {
            self.declared.limits.max_entry_bytes = Some(self.largest_size("max_entry_bytes", append)?);
        }
        if limits.max_snapshot_bytes.is_none() && self.declared.keeps(Part::Snapshot) {
            self.declared.limits.max_snapshot_bytes = Some(self.largest_size("max_snapshot_bytes", install)?);
        }
        Some(())
    }

    /// The sizes grow gradually, so that a bug that needs a sudden large value is not taken for a limit.
    fn largest_size(&mut self, limit: &str, step: fn(u32) -> Step) -> Option<u64> {
        let sizes = Vec::from_iter((0..12).rev().map(|shift| LARGEST_BYTES >> shift));
        let count =
            self.count_accepted(limit, &Vec::from_iter(sizes.iter().copied().map(step)), Content::LETTERS)?;
        Some(sizes[count.saturating_sub(1)].max(ORDINARY_BYTES).into())
    }

    /// Returns how many of the steps a new store accepts, and notes the error of the next under the name `limit`.
    fn count_accepted(&mut self, limit: &str, steps: &[Step], content: Content) -> Option<usize> {
        let synced_steps = Vec::from_iter(steps.iter().flat_map(|step| [step.clone(), Step::Sync]));
        let history = History::new(&self.declared, content).run(&synced_steps);
        self.host.open(&Image::initial()).ok()?.ok()?;
        for (request, step_number) in history.requests.chunks(1).zip(&history.request_steps).skip(1) {
            if let Err((_, error)) = self.host.send(request).ok()? {
                self.host.restart();
                // A hang is no way to refuse a value.
                matches!(error.kind, ErrorKind::Reported | ErrorKind::Exit).then_some(())?;
                let summary = Violation::from_error(Symptom::RequestFails, "", &error).error_summary();
                self.declared
                    .refusals
                    .extend((!limit.is_empty()).then(|| (limit.to_owned(), summary.unwrap_or_default())));
                return Some((step_number - 1) / 2);
            }
        }
        Some(steps.len())
    }
}

/// What the workloads leave out for this store, each with its reason or remedy.
#[must_use]
pub fn untested_lines(declared: &Declarations) -> Vec<String> {
    let (limits, has_log) = (declared.limits, declared.keeps(Part::Log));
    let has_data = has_log || declared.keeps(Part::Snapshot);
    let over = |limit: Option<u64>, tested: u64, noun, unit| {
        limit.filter(|limit| *limit < tested).map(|limit| format!("{noun} over {limit}{unit}"))
    };
    let excluded = |is_accepted, text: &str| (is_accepted == Some(false)).then(|| text.to_owned());
    let gaps = [
        ("max_entry_bytes", over(limits.max_entry_bytes, LARGEST_BYTES.into(), "entries", " bytes")),
        ("max_snapshot_bytes", over(limits.max_snapshot_bytes, LARGEST_BYTES.into(), "snapshots", " bytes")),
        ("max_entries", over(limits.max_entries, LONGEST_LOG, "logs", " entries")),
        ("max_index", over(limits.max_index, LARGEST_NUMBER, "indexes", "")),
        ("max_term", over(limits.max_term, LARGEST_NUMBER, "terms", "")),
        ("binary", excluded(limits.binary.filter(|_| has_data), "binary data")),
        (
            "conflicts",
            excluded(limits.conflicts.filter(|_| has_log), "a snapshot that conflicts with the log"),
        ),
    ];
    let line = |(name, gap): (&str, Option<String>)| {
        Some(match declared.refusals.get(name) {
            Some(error) => format!(
                "{}, because the store {} such a write ({error}); declare `{name}` in its `limits` to test up to its real limit",
                gap?,
                if error.starts_with("panic") { "crashed on" } else { "refused" }
            ),
            None => format!("{}; to test that, change `{name}` in the store's `limits`", gap?),
        })
    };
    let mut lines = Vec::from_iter(gaps.into_iter().filter_map(line));
    if declared.revision < REVISION && has_data {
        lines.push(format!("binary data, conflicting snapshots, and a start without a compaction; run `whitewater refresh`, or \
             declare revision {REVISION} of the protocol"));
    } else if has_log && !declared.reads {
        lines.push("reads from the running store; if your node makes any, implement `read_back`".to_owned());
    }
    // Such a compaction would repair a store whose log ends before its snapshot.
    if has_log && declared.revision >= REVISION && declared.compacts_after_open.is_none() {
        lines.push(
            "a log that still ends before the snapshot after a restart; if your node does not compact the log at \
             each start, declare `compacts_after_open` as false"
                .to_owned(),
        );
    }
    lines
}
