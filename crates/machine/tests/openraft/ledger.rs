//! The part of the ledger that is the same in all versions, and its tests.

use super::openraft::{BasicNode, EntryPayload};
use super::{Config, Entry, LogId, Membership, Meta, Openraft, OpenraftSpec};
use crate::{VARIANT, Variant, is};
use std::cell::RefCell;
use std::fmt::Debug;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use tokio::sync::{OwnedRwLockReadGuard, RwLock};
use whitewater_machine::internal::{Hosts, LocalHost, NoSandbox, Sandbox, ScriptKind, Verdict, run_seed};
use whitewater_machine::{Env, Random};

type SnapshotSlot = Arc<Mutex<Option<(Meta, Vec<u8>)>>>;

thread_local! {
    /// Stands in for the snapshot file of a durable ledger.
    static DISK: RefCell<SnapshotSlot> = RefCell::default();
}

#[derive(Clone, Default)]
struct Data {
    applied: Option<LogId>,
    membership: Membership,
    total: u64,
    largest: u64,
    /// Local to the process, so it is in no snapshot.
    apply_count: u64,
}

impl Data {
    fn load(&mut self, meta: &Meta, bytes: &[u8]) {
        (self.total, self.largest) = serde_json::from_slice(bytes).expect("a snapshot is a pair");
        if !is(Variant::DoesNotRestoreLastApplied) {
            self.applied = meta.last_log_id;
        }
        if !is(Variant::DoesNotRestoreMembership) {
            self.membership = meta.last_membership.clone();
        }
    }
}

#[derive(Clone, Default)]
pub(super) struct Ledger {
    data: Arc<RwLock<Data>>,
    snapshot: SnapshotSlot,
    /// The slot on the disk, if `snapshot` is only a copy.
    backing: Option<SnapshotSlot>,
}

impl Ledger {
    pub(super) async fn position(&self) -> (Option<LogId>, Membership) {
        let data = self.data.read().await;
        (data.applied, data.membership.clone())
    }

    pub(super) async fn execute(&self, Entry { log_id, payload }: Entry) -> u64 {
        let mut data = self.data.write().await;
        assert_eq!(log_id.index, data.applied.map_or(0, |id| id.index + 1), "indexes are consecutive");
        assert!(Some(log_id) > data.applied, "log IDs increase");
        let previous = data.applied.replace(log_id);
        match payload {
            EntryPayload::Blank if is(Variant::ForgetsBlankEntries) => data.applied = previous,
            EntryPayload::Blank => {}
            EntryPayload::Normal(amount) => {
                (data.total, data.largest) = (data.total + amount, data.largest.max(amount));
            }
            EntryPayload::Membership(_) if is(Variant::ForgetsMembership) => {}
            EntryPayload::Membership(voters) => data.membership = Membership::new(Some(log_id), voters),
        }
        data.apply_count += 1;
        if is(Variant::ResultIsLocal) { data.apply_count } else { data.total }
    }

    pub(super) async fn builder(&self) -> Builder {
        let guard = Arc::clone(&self.data).read_owned().await;
        let copy = guard.clone();
        Builder { ledger: self.clone(), copy, _guard: is(Variant::BuilderLocksState).then_some(guard) }
    }

    pub(super) async fn install(&self, meta: &Meta, bytes: &[u8]) {
        self.data.write().await.load(meta, bytes);
        if is(Variant::StoresEmptyInstalledSnapshot) {
            self.store_snapshot(meta, &[]);
        } else if !is(Variant::DoesNotStoreInstalledSnapshot) {
            self.store_snapshot(meta, bytes);
        }
    }

    pub(super) fn stored_snapshot(&self) -> Option<(Meta, Vec<u8>)> {
        self.snapshot.lock().expect("no holder panics").clone()
    }

    fn store_snapshot(&self, meta: &Meta, bytes: &[u8]) {
        let is_newer =
            self.stored_snapshot().is_none_or(|(stored, _)| stored.last_log_id <= meta.last_log_id);
        if is_newer || is(Variant::ReplacesNewerSnapshot) {
            for slot in self.backing.iter().chain([&self.snapshot]) {
                *slot.lock().expect("no holder panics") = Some((meta.clone(), bytes.to_vec()));
            }
        }
    }
}

pub(super) struct Builder {
    ledger: Ledger,
    copy: Data,
    _guard: Option<OwnedRwLockReadGuard<Data>>,
}

impl Builder {
    pub(super) async fn build(&self) -> (Meta, Vec<u8>) {
        let mut data = self.copy.clone();
        if is(Variant::BuilderSharesState) {
            data = self.ledger.data.read().await.clone();
        } else if is(Variant::LabelsLiveStateWithOldLogId) {
            data.total = self.ledger.data.read().await.total;
        }
        let largest = if is(Variant::OmitsField) { 0 } else { data.largest };
        let bytes = format!("[{},{largest}]", data.total).into_bytes();
        let meta = super::meta(data.applied, data.membership);
        self.ledger.store_snapshot(&meta, &bytes);
        (meta, bytes)
    }
}

pub(super) struct Spec<const DURABLE: bool>;

impl<const DURABLE: bool> OpenraftSpec for Spec<DURABLE> {
    type Config = Config;
    type StateMachine = Ledger;

    const DURABLE: bool = DURABLE;

    async fn start(_: &Env) -> (Self, Ledger) {
        let snapshot = if DURABLE && !is(Variant::LosesSnapshot) {
            DISK.with_borrow(Arc::clone)
        } else {
            Arc::default()
        };
        let ledger = Ledger { snapshot, ..Ledger::default() };
        if let Some((meta, bytes)) = ledger.stored_snapshot().filter(|_| !is(Variant::DoesNotLoadSnapshot)) {
            ledger.data.write().await.load(&meta, &bytes);
            if is(Variant::ReloadsEmptySnapshot) {
                let slot = Arc::new(Mutex::new(Some((meta, b"[0,0]".to_vec()))));
                return (Self, Ledger { snapshot: slot, backing: Some(ledger.snapshot), ..ledger });
            }
        }
        (Self, ledger)
    }

    async fn command(&self, _: &Ledger, random: &mut Random) -> u64 {
        random.below(100)
    }

    async fn state(&self, ledger: &Ledger) -> impl Debug {
        let data = ledger.data.read().await;
        (data.total, data.largest)
    }

    fn node(number: u8) -> BasicNode {
        BasicNode::new(format!("n{number}"))
    }
}

/// The sandbox for [`DISK`]. A crash changes nothing, because the ledger writes nothing when it stops.
struct MemorySandbox;

impl Sandbox for MemorySandbox {
    fn replica_dir(&self) -> PathBuf {
        PathBuf::new()
    }

    fn image_dir(&self) -> PathBuf {
        PathBuf::new()
    }

    fn reset(&mut self) -> io::Result<()> {
        DISK.take();
        Ok(())
    }

    fn save_image(&mut self) -> io::Result<()> {
        Ok(())
    }

    fn load_image(&mut self) -> io::Result<()> {
        Ok(())
    }

    fn has_files(&self) -> bool {
        true
    }

    fn sleep(&mut self) {}
}

/// Describes the first run that does not pass.
pub(super) fn first_failure<const DURABLE: bool>(variant: Variant) -> Option<String> {
    VARIANT.set(variant);
    let mut host = LocalHost::<Openraft<Spec<DURABLE>>>::default();
    let sandbox: &mut dyn Sandbox = if DURABLE { &mut MemorySandbox } else { &mut NoSandbox };
    let mut hosts = Hosts { new: &mut host, old: None, sandbox };
    (1..=super::SEEDS)
        .map(|seed| run_seed(&mut hosts, ScriptKind::Replicas, seed).verdict)
        .find(|verdict| !matches!(verdict, Verdict::Passed))
        .map(|verdict| format!("{verdict:?}"))
}

pub(super) fn assert_fails<const DURABLE: bool>(variant: Variant, symptom: &str) {
    let failure = first_failure::<DURABLE>(variant).unwrap_or_default();
    assert!(failure.contains(symptom), "{variant:?}: {failure}");
}

#[test]
fn correct_machines_pass() {
    for variant in [Variant::BuilderCopiesState, Variant::BuilderSharesState, Variant::BuilderLocksState] {
        assert_eq!(first_failure::<false>(variant), None, "{variant:?}");
    }
}

#[test]
fn machines_that_store_only_their_snapshot_pass() {
    for variant in [Variant::BuilderCopiesState, Variant::BuilderSharesState, Variant::BuilderLocksState] {
        assert_eq!(first_failure::<true>(variant), None, "{variant:?}");
    }
}

#[test]
fn snapshot_that_is_loaded_after_a_restart_is_sent_to_followers() {
    assert_fails::<true>(Variant::ReloadsEmptySnapshot, "symptom: State");
}

#[test]
fn planted_bugs_fail_with_their_own_symptom() {
    for (variant, symptom) in [
        (Variant::ForgetsMembership, "store the membership in `apply`"),
        (Variant::ForgetsBlankEntries, "store the log ID in `apply`"),
        (Variant::ResultIsLocal, "symptom: Result"),
        (Variant::DoesNotRestoreLastApplied, "store the log ID in `install_snapshot`"),
        (Variant::DoesNotRestoreMembership, "store the membership in `install_snapshot`"),
        (Variant::OmitsField, "symptom: State"),
        (Variant::LabelsLiveStateWithOldLogId, "symptom: State"),
        (Variant::DoesNotStoreInstalledSnapshot, "after `install_snapshot`, `get_current_snapshot` returns"),
        (Variant::StoresEmptyInstalledSnapshot, "with other data"),
        (Variant::ReplacesNewerSnapshot, "unless a newer one is stored"),
    ] {
        assert_fails::<false>(variant, symptom);
    }
}
