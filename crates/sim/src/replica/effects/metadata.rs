//! Persistent node state outside the Raft log: an opaque metadata blob, named key-value pairs, and
//! compacted entries that a node retains for slow followers.

use super::{EffectHandling, Effects};
use crate::node::disk::DiskCondition;
use crate::node::disk::metadata::{Metadata, MetadataUpdate};
use crate::node::process::DeferredEffect;
use crate::replica::Replica;
use whitewater_check::types::{Entry, Index};

impl<R: Replica> Effects<'_, R> {
    /// Stores opaque metadata, for libraries that persist more than the term, vote and log. Replaces any
    /// previous metadata. Read it after a restart with [`Effects::kept`].
    ///
    /// The bytes are written atomically with the node's next disk record, or as a separate record if
    /// the node syncs first. Like any write, the bytes need a sync to become durable.
    pub fn keep(&mut self, bytes: &[u8]) {
        self.stage_metadata_update(MetadataUpdate {
            blob: Some(bytes.to_vec()),
            ..MetadataUpdate::default()
        });
    }

    /// Returns the durable metadata stored with [`Effects::keep`], or an empty slice.
    #[must_use]
    pub fn kept(&self) -> &[u8] {
        &self.durable_metadata().blob
    }

    /// Stores a named value, or deletes it if `value` is `None`. As with [`Effects::keep`], the update
    /// is written atomically with the node's next disk record. To allow a crash between two updates,
    /// call [`Effects::write`] between them.
    ///
    /// The checkers do not read named values. If a value determines the node's term or vote, write the
    /// hard state that a restart would recover in the same record.
    pub fn set_value(&mut self, name: &str, value: Option<&[u8]>) {
        let values = [(name.to_owned(), value.map(<[u8]>::to_vec))].into();
        self.stage_metadata_update(MetadataUpdate { named_values: values, ..MetadataUpdate::default() });
    }

    /// Returns the durable values stored with [`Effects::set_value`], ordered by name.
    pub fn stored_values(&self) -> impl Iterator<Item = (&str, &[u8])> {
        self.durable_metadata().named_values.iter().map(|(name, value)| (name.as_str(), value.as_slice()))
    }

    /// Replaces the entries stored outside the log, such as compacted entries kept for slow followers.
    /// As with [`Effects::keep`], the update is written atomically with the node's next disk record.
    ///
    /// Retained entries never count as durable copies. The checkers verify them when a node adds them
    /// to its log.
    pub fn retain(&mut self, entries: impl IntoIterator<Item = (Index, Entry)>) {
        self.stage_metadata_update(MetadataUpdate {
            retained_entries: Some(entries.into_iter().collect()),
            ..MetadataUpdate::default()
        });
    }

    /// Returns the durable entries stored with [`Effects::retain`].
    #[must_use]
    pub fn retained_entries(&self) -> &[(Index, Entry)] {
        &self.durable_metadata().retained_entries
    }

    /// Returns true once this node's disk has been wiped in this run, by `wipe` or `replace_disk`. Restoring
    /// a backup restores the value that the backup had.
    ///
    /// This stands for what an operator knows: only the original disks of the initial voters are
    /// bootstrapped. Use it to decide whether to bootstrap an empty disk, not to detect lost state.
    #[must_use]
    pub fn has_replacement_disk(&self) -> bool {
        self.environment.processes[self.node.slot()].disk.is_replacement
    }

    /// Returns true if an adapter that can scale its node's clock must leave it unscaled.
    #[doc(hidden)]
    #[must_use]
    pub fn is_real_time(&self) -> bool {
        self.environment.timing.real_time == Some(true)
    }

    /// Returns true while `fill_disk` or `fail_disk` applies to this node, for files that an adapter keeps itself.
    #[doc(hidden)]
    #[must_use]
    pub fn is_disk_faulty(&self) -> bool {
        self.environment.processes[self.node.slot()].disk.condition != DiskCondition::Healthy
    }

    fn durable_metadata(&self) -> &Metadata {
        self.environment.processes[self.node.slot()].disk.metadata()
    }

    fn stage_metadata_update(&mut self, update: MetadataUpdate) {
        match self.effect_handling() {
            EffectHandling::Execute => self.environment.stage_metadata(self.node, update),
            EffectHandling::Defer => self.defer_effect(DeferredEffect::StageMetadata(Box::new(update))),
            EffectHandling::Discard => {}
        }
    }
}
