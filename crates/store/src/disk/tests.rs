//! Tests of the crash models.

use super::Model;
use super::crash_point::{CrashPoint, Loss, WHOLE};
use super::image::{Change, Image, Inode, PAGE_BYTES, PageData, ROOT};
use super::timeline::{Flush, Timeline};
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};
use std::collections::BTreeSet;
use whitewater_machine::internal::seeded_random;

/// Runs calls on a folder in which `f` has 1,000 bytes `a`, and `g` has 8,192.
struct Folder {
    timeline: Timeline,
    current: Image,
    event_count: usize,
}

impl Folder {
    fn new(calls: &str) -> Self {
        let mut folder =
            Self { timeline: Timeline::new(Image::default()), current: Image::default(), event_count: 0 };
        let setup = "create f; write f 0 1000 a; create g; write g 0 8192 a; sync";
        setup.split("; ").chain(calls.split("; ")).for_each(|call| folder.run(call));
        folder
    }

    fn change(&mut self, change: Change) {
        self.current.apply(&change);
        self.timeline.push(change, self.event_count);
    }

    fn run(&mut self, call: &str) {
        let words = Vec::from_iter(call.split(' '));
        let name = |position: usize| (ROOT, words[position].to_owned());
        let number = |position: usize| words[position].parse::<u64>().unwrap();
        let inode = words.get(1).and_then(|_| self.current.names.get(&name(1)).copied()).unwrap_or(ROOT);
        let flush = |is_data_only| Flush::One { inode, pages: 0..u64::MAX, is_data_only };
        match words[0] {
            "create" => self.change(Change::Names(vec![(
                name(1),
                Some(Inode::File(self.current.last_inode_number + 1)),
            )])),
            "rename" => self.change(Change::Names(vec![(name(1), None), (name(2), Some(inode))])),
            "remove" => self.change(Change::Names(vec![(name(1), None)])),
            "link" => self.change(Change::Names(vec![(name(2), Some(inode))])),
            "dsync-write" | "msync-write" => {
                self.write(inode, number(2), number(3), b'b');
                let pages = number(2) / PAGE_BYTES..(number(2) + number(3)).div_ceil(PAGE_BYTES);
                self.timeline.flush(&Flush::One { inode, pages, is_data_only: true }, self.event_count);
            }
            "commit-folder" => {
                let inode = Inode::Folder(1);
                self.change(Change::Names(vec![((inode, "other".to_owned()), None)]));
                self.timeline
                    .flush(&Flush::One { inode, pages: 0..0, is_data_only: false }, self.event_count);
            }
            "truncate" | "allocate" => self.change(Change::Resize(inode, number(2))),
            "write" => {
                self.write(inode, number(2), number(3), words.get(4).map_or(b'b', |fill| fill.as_bytes()[0]))
            }
            "fsync" => self.timeline.flush(&flush(false), self.event_count),
            "fdatasync" => self.timeline.flush(&flush(true), self.event_count),
            "failed-fsync" => self.timeline.flush(&Flush::Failed(inode, 0..u64::MAX), self.event_count),
            "sync" => self.timeline.flush(&Flush::All, self.event_count),
            other => panic!("{other}"),
        }
        self.event_count += 1;
    }

    fn write(&mut self, inode: Inode, offset: u64, len: u64, fill: u8) {
        for number in offset / PAGE_BYTES..(offset + len).div_ceil(PAGE_BYTES) {
            let start = number * PAGE_BYTES;
            let end = (offset + len).min(start + PAGE_BYTES);
            let mut bytes = self.current.page(inode, number).map_or(Vec::new(), |page| page.bytes().to_vec());
            bytes.resize(PAGE_BYTES as usize, 0);
            bytes[offset.saturating_sub(start) as usize..(end - start) as usize].fill(fill);
            self.change(Change::Data(inode, number, PageData::new(&bytes)));
            if end > self.timeline.size_of(inode) {
                self.change(Change::Grow(inode, end));
            }
        }
    }

    /// Every state that the model allows after the last call, without torn pages.
    fn all_states(&self, model: Model) -> BTreeSet<String> {
        let point = CrashPoint::new(&self.timeline, self.event_count, model);
        let changes = self.timeline.changes.iter().enumerate();
        let unsynced = Vec::from_iter(
            changes
                .filter(|(_, timed)| !timed.is_durable(self.event_count, model))
                .map(|(position, _)| position),
        );
        let loss = |subset: u32| {
            Loss::from_iter(
                unsynced
                    .iter()
                    .enumerate()
                    .filter(|(bit, _)| subset >> bit & 1 == 1)
                    .map(|(_, position)| (*position, WHOLE)),
            )
        };
        (0..1 << unsynced.len()).map(|subset| describe(&point.image(&loss(subset)).0)).collect()
    }

    fn sampled_states(&self, model: Model) -> BTreeSet<String> {
        let point = CrashPoint::new(&self.timeline, self.event_count, model);
        point.losses(64, &mut seeded_random(1)).iter().map(|loss| describe(&point.image(loss).0)).collect()
    }
}

/// Describes each file by its runs of equal bytes, with `z` for zero.
fn describe(image: &Image) -> String {
    let describe_file = |(path, inode)| {
        let file = image.files.get(&inode).cloned().unwrap_or_default();
        let mut bytes = vec![0; file.size as usize];
        for (offset, page) in file.data() {
            bytes[offset as usize..][..page.bytes().len()].copy_from_slice(page.bytes());
        }
        let run_text = |run: &[u8]| format!("{}{}", run.len(), if run[0] == 0 { 'z' } else { run[0].into() });
        let runs = Vec::from_iter(bytes.chunk_by(|a, b| a == b).map(run_text)).join("+");
        format!("{path}={}", if runs.is_empty() { "empty" } else { &runs })
    };
    Vec::from_iter(image.paths().into_iter().map(describe_file)).join(" ")
}

/// The report has what real file systems left after each of its experiments.
#[test]
fn model_allows_every_state_that_ext4_and_xfs_have_left() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../reports/file-systems.md");
    let report = std::fs::read_to_string(path).unwrap();
    let rows = Vec::from_iter(report.lines().filter(|line| line.starts_with("| ") && line.contains('=')));
    assert!(rows.len() > 10);
    for row in rows {
        let cells = Vec::from_iter(row.split('`').skip(1).step_by(2));
        // The model allows writeback and commits at any time, so it needs no step for them.
        let calls = Vec::from_iter(
            cells[0].split("; ").filter(|call| !call.starts_with("writeback") && *call != "commit"),
        );
        let allowed = Folder::new(&calls.join("; ")).all_states(Model::Pages);
        for state in &cells[1..] {
            assert!(allowed.contains(*state), "{}: {state} is not in {allowed:?}", cells[0]);
        }
    }
}

#[test]
fn model_allows_only_what_its_rules_say() {
    let cases: [(&str, Model, &[&str]); 9] = [
        ("write f 0 1000; fdatasync f", Model::Posix, &["f=1000b g=8192a"]),
        // Names persist in order.
        ("remove f; remove g", Model::Pages, &["", "f=1000a g=8192a", "g=8192a"]),
        ("remove f; remove g", Model::Posix, &["", "f=1000a", "f=1000a g=8192a", "g=8192a"]),
        // Syncing a new file commits its name.
        ("create h; write h 0 5; fdatasync h", Model::Pages, &["f=1000a g=8192a h=5b"]),
        ("create h; write h 0 5; fdatasync h", Model::Posix, &["f=1000a g=8192a", "f=1000a g=8192a h=5b"]),
        // No sync of an overwrite commits earlier names.
        ("remove f; write g 0 8192; fdatasync g", Model::Pages, &["f=1000a g=8192b", "g=8192b"]),
        ("remove f; write g 0 8192; fsync g", Model::Pages, &["f=1000a g=8192b", "g=8192b"]),
        // A second fsync does not write what the first one failed to, unless it is written again.
        ("write f 0 1000; failed-fsync f; fsync f", Model::Pages, &["f=1000a g=8192a", "f=1000b g=8192a"]),
        ("write f 0 1000; failed-fsync f; write f 0 1000; fsync f", Model::Pages, &["f=1000b g=8192a"]),
    ];
    for (calls, model, expected) in cases {
        assert_eq!(Vec::from_iter(Folder::new(calls).all_states(model)), expected, "{calls}");
    }
}

#[test]
fn order_loses_only_the_newest_changes() {
    let states = Folder::new("write g 0 8192").sampled_states(Model::InOrder);
    assert_eq!(Vec::from_iter(states), ["f=1000a g=4096b+4096a", "f=1000a g=8192a"]);
}

#[test]
fn page_is_torn_only_at_sector_boundaries() {
    let states = Folder::new("write f 500 100").sampled_states(Model::Sectors);
    assert_eq!(Vec::from_iter(states), ["f=500a+12b+488a g=8192a", "f=512a+88b+400a g=8192a"]);
    assert!(Folder::new("write f 0 512").sampled_states(Model::Sectors).is_empty());
}

fn any_call() -> impl Strategy<Value = String> {
    let (file, size) =
        (prop::sample::select(&["f", "g"][..]), || prop::sample::select(&[1, 1000, 4096, 5000][..]));
    (0..5, file, size(), size()).prop_map(|(kind, file, offset, len)| match kind {
        0 => format!("truncate {file} {offset}"),
        1 => format!("fdatasync {file}"),
        2 => format!("create {file}"),
        _ => format!("write {file} {offset} {len} {}", char::from(b'b' + (offset + len) as u8 % 20)),
    })
}

proptest! {
    #![proptest_config(Config { cases: 64, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() })]

    #[test]
    fn no_model_loses_anything_after_files_and_folder_are_synced(calls in prop::collection::vec(any_call(), 1..8)) {
        let folder = Folder::new(&format!("{}; fdatasync f; fdatasync g; fsync .", calls.join("; ")));
        for model in [Model::Kill, Model::Pages, Model::Posix] {
            prop_assert_eq!(Vec::from_iter(folder.sampled_states(model).union(&[describe(&folder.current)].into()).cloned()), [describe(&folder.current)]);
        }
    }

    #[test]
    fn each_model_includes_the_weaker_ones(calls in prop::collection::vec(any_call(), 1..3)) {
        let folder = Folder::new(&calls.join("; "));
        let pages = folder.all_states(Model::Pages);
        prop_assert!(folder.sampled_states(Model::Kill).is_subset(&pages));
        prop_assert!(folder.sampled_states(Model::InOrder).is_subset(&pages));
        prop_assert!(pages.is_subset(&folder.all_states(Model::Posix)));
    }
}
