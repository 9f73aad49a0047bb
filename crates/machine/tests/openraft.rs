//! Tests the openraft adapter with a small ledger, in correct variants and with planted bugs.

use openraft::storage::RaftStateMachine;
use openraft::{
    BasicNode, Entry, EntryPayload, LogId, OptionalSend, RaftSnapshotBuilder, Snapshot, SnapshotMeta,
    StorageError, StoredMembership, TokioRuntime,
};
use std::cell::{Cell, RefCell};
use std::fmt::Debug;
use std::io::{self, Cursor};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use tokio::sync::{OwnedRwLockReadGuard, RwLock};
use whitewater_machine::internal::{Hosts, LocalHost, NoSandbox, Sandbox, ScriptKind, Verdict, run_seed};
use whitewater_machine::{Env, Openraft, OpenraftSpec, Random};

openraft::declare_raft_types!(Config: D = u64, R = u64, NodeId = u32, AsyncRuntime = TokioRuntime);

type Meta = SnapshotMeta<u32, BasicNode>;
type Membership = StoredMembership<u32, BasicNode>;
type StorageResult<T> = Result<T, StorageError<u32>>;
type SnapshotSlot = Arc<Mutex<Option<(Meta, Vec<u8>)>>>;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Variant {
    BuilderCopiesState,
    BuilderSharesState,
    BuilderLocksState,
    ForgetsMembership,
    ForgetsBlankEntries,
    OmitsBlankResults,
    DoesNotRestoreLastApplied,
    DoesNotRestoreMembership,
    OmitsField,
    LabelsLiveStateWithOldLogId,
    DoesNotStoreInstalledSnapshot,
    StoresEmptyInstalledSnapshot,
    ReplacesNewerSnapshot,
    DoesNotLoadSnapshot,
}

thread_local! {
    static VARIANT: Cell<Variant> = const { Cell::new(Variant::BuilderCopiesState) };
    /// Stands in for the snapshot file of a durable ledger.
    static DISK: RefCell<SnapshotSlot> = RefCell::default();
}

fn is(variant: Variant) -> bool {
    VARIANT.get() == variant
}

#[derive(Clone, Default)]
struct Data {
    applied: Option<LogId<u32>>,
    membership: Membership,
    total: u64,
    largest: u64,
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
struct Ledger {
    data: Arc<RwLock<Data>>,
    snapshot: SnapshotSlot,
}

impl Ledger {
    fn stored_snapshot(&self) -> Option<(Meta, Vec<u8>)> {
        self.snapshot.lock().expect("no holder panics").clone()
    }

    fn store_snapshot(&self, meta: &Meta, bytes: &[u8]) {
        let is_newer =
            self.stored_snapshot().is_none_or(|(stored, _)| stored.last_log_id <= meta.last_log_id);
        if is_newer || is(Variant::ReplacesNewerSnapshot) {
            *self.snapshot.lock().expect("no holder panics") = Some((meta.clone(), bytes.to_vec()));
        }
    }
}

struct Builder {
    ledger: Ledger,
    copy: Data,
    _guard: Option<OwnedRwLockReadGuard<Data>>,
}

impl RaftSnapshotBuilder<Config> for Builder {
    async fn build_snapshot(&mut self) -> StorageResult<Snapshot<Config>> {
        let mut data = self.copy.clone();
        if is(Variant::BuilderSharesState) {
            data = self.ledger.data.read().await.clone();
        } else if is(Variant::LabelsLiveStateWithOldLogId) {
            data.total = self.ledger.data.read().await.total;
        }
        let largest = if is(Variant::OmitsField) { 0 } else { data.largest };
        let bytes = format!("[{},{largest}]", data.total).into_bytes();
        let snapshot_id = format!("{:?}", data.applied);
        let meta = Meta { last_log_id: data.applied, last_membership: data.membership, snapshot_id };
        self.ledger.store_snapshot(&meta, &bytes);
        Ok(Snapshot { meta, snapshot: Box::new(Cursor::new(bytes)) })
    }
}

impl RaftStateMachine<Config> for Ledger {
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> StorageResult<(Option<LogId<u32>>, Membership)> {
        let data = self.data.read().await;
        Ok((data.applied, data.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> StorageResult<Vec<u64>>
    where
        I: IntoIterator<Item = Entry<Config>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut data = self.data.write().await;
        let mut results = Vec::new();
        for Entry { log_id, payload } in entries {
            assert_eq!(log_id.index, data.applied.map_or(0, |id| id.index + 1), "indexes are consecutive");
            assert!(Some(log_id) > data.applied, "log IDs increase");
            let previous = data.applied.replace(log_id);
            match payload {
                EntryPayload::Blank if is(Variant::OmitsBlankResults) => continue,
                EntryPayload::Blank if is(Variant::ForgetsBlankEntries) => data.applied = previous,
                EntryPayload::Blank => {}
                EntryPayload::Normal(amount) => {
                    (data.total, data.largest) = (data.total + amount, data.largest.max(amount));
                }
                EntryPayload::Membership(_) if is(Variant::ForgetsMembership) => {}
                EntryPayload::Membership(voters) => data.membership = Membership::new(Some(log_id), voters),
            }
            results.push(data.total);
        }
        Ok(results)
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        let guard = Arc::clone(&self.data).read_owned().await;
        let copy = guard.clone();
        Builder { ledger: self.clone(), copy, _guard: is(Variant::BuilderLocksState).then_some(guard) }
    }

    async fn begin_receiving_snapshot(&mut self) -> StorageResult<Box<Cursor<Vec<u8>>>> {
        Ok(Box::default())
    }

    async fn install_snapshot(&mut self, meta: &Meta, snapshot: Box<Cursor<Vec<u8>>>) -> StorageResult<()> {
        self.data.write().await.load(meta, snapshot.get_ref());
        if is(Variant::StoresEmptyInstalledSnapshot) {
            self.store_snapshot(meta, &[]);
        } else if !is(Variant::DoesNotStoreInstalledSnapshot) {
            self.store_snapshot(meta, snapshot.get_ref());
        }
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> StorageResult<Option<Snapshot<Config>>> {
        Ok(self
            .stored_snapshot()
            .map(|(meta, bytes)| Snapshot { meta, snapshot: Box::new(Cursor::new(bytes)) }))
    }
}

struct Spec<const DURABLE: bool>;

impl<const DURABLE: bool> OpenraftSpec for Spec<DURABLE> {
    type Config = Config;
    type StateMachine = Ledger;

    const DURABLE: bool = DURABLE;

    async fn start(_: &Env) -> (Self, Ledger) {
        let snapshot = if DURABLE { DISK.with_borrow(Arc::clone) } else { Arc::default() };
        let ledger = Ledger { snapshot, ..Ledger::default() };
        if let Some((meta, bytes)) = ledger.stored_snapshot().filter(|_| !is(Variant::DoesNotLoadSnapshot)) {
            ledger.data.write().await.load(&meta, &bytes);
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
fn first_failure<const DURABLE: bool>(variant: Variant) -> Option<String> {
    VARIANT.set(variant);
    let mut host = LocalHost::<Openraft<Spec<DURABLE>>>::default();
    let sandbox: &mut dyn Sandbox = if DURABLE { &mut MemorySandbox } else { &mut NoSandbox };
    let mut hosts = Hosts { new: &mut host, old: None, sandbox };
    (1..=300)
        .map(|seed| run_seed(&mut hosts, ScriptKind::Replicas, seed).verdict)
        .find(|verdict| !matches!(verdict, Verdict::Passed))
        .map(|verdict| format!("{verdict:?}"))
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
fn planted_bugs_fail_with_their_own_symptom() {
    for (variant, symptom) in [
        (Variant::ForgetsMembership, "store the membership in `apply`"),
        (Variant::ForgetsBlankEntries, "store the log ID in `apply`"),
        (Variant::OmitsBlankResults, "returned 1 results for 2 entries"),
        (Variant::DoesNotRestoreLastApplied, "store the log ID in `install_snapshot`"),
        (Variant::DoesNotRestoreMembership, "store the membership in `install_snapshot`"),
        (Variant::OmitsField, "symptom: State"),
        (Variant::LabelsLiveStateWithOldLogId, "symptom: State"),
        (Variant::DoesNotStoreInstalledSnapshot, "after `install_snapshot`, `get_current_snapshot` returns"),
        (Variant::StoresEmptyInstalledSnapshot, "with other data"),
        (Variant::ReplacesNewerSnapshot, "unless a newer one is stored"),
    ] {
        let failure = first_failure::<false>(variant).unwrap_or_default();
        assert!(failure.contains(symptom), "{variant:?}: {failure}");
    }
}

#[test]
fn a_durable_machine_must_not_restart_behind_its_snapshot() {
    let failure = first_failure::<true>(Variant::DoesNotLoadSnapshot).unwrap_or_default();
    assert!(failure.contains("load the snapshot at start"), "{failure}");
}
