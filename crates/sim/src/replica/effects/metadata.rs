//! Durable state beside the log: opaque bytes, named values and retained entries.

use super::{EffectTiming, Effects};
use crate::node::disk::metadata::{Metadata, MetadataUpdate};
use crate::node::process::DeferredEffect;
use crate::replica::Replica;
use whitewater_check::types::{Entry, Index};

#[expect(clippy::elidable_lifetime_names, reason = "the listing of the released API has this name")]
impl<'w, R: Replica> Effects<'w, R> {
    /// Stores opaque metadata, for libraries that persist more than the term, vote and log. Replaces any
    /// previous metadata. Read it after a restart with [`Effects::kept`].
    ///
    /// The bytes are written atomically with the node's next record, or as a separate record if it syncs
    /// first. Like any write, they need a sync to become durable.
    pub fn keep(&mut self, bytes: &[u8]) {
        self.stage(MetadataUpdate { blob: Some(bytes.to_vec()), ..MetadataUpdate::default() });
    }

    /// Returns the durable metadata stored with [`Effects::keep`], or an empty slice.
    #[must_use]
    pub fn kept(&self) -> &[u8] {
        &self.metadata().blob
    }

    /// Stores a named value, or deletes it if `value` is `None`. Like [`Effects::keep`], this joins the next
    /// record. To let a crash separate two values, call [`Effects::write`] between them.
    ///
    /// The checkers do not read values. If one determines the term or vote, give its record the hard state
    /// that a restart would recover.
    pub fn set_value(&mut self, name: &str, value: Option<&[u8]>) {
        let values = [(name.to_owned(), value.map(<[u8]>::to_vec))].into();
        self.stage(MetadataUpdate { values, ..MetadataUpdate::default() });
    }

    /// Returns the durable values stored with [`Effects::set_value`], ordered by name.
    pub fn stored_values(&self) -> impl Iterator<Item = (&str, &[u8])> {
        self.metadata().values.iter().map(|(name, value)| (name.as_str(), value.as_slice()))
    }

    /// Replaces the entries stored outside the log, such as those kept below a snapshot for slow followers.
    /// Like [`Effects::keep`], this joins the next record.
    ///
    /// Retained entries never count as durable copies. They are checked when a node adds them to its log.
    pub fn retain(&mut self, entries: impl IntoIterator<Item = (Index, Entry)>) {
        self.stage(MetadataUpdate {
            retained_entries: Some(entries.into_iter().collect()),
            ..MetadataUpdate::default()
        });
    }

    /// Returns the durable entries stored with [`Effects::retain`].
    #[must_use]
    pub fn retained_entries(&self) -> &[(Index, Entry)] {
        &self.metadata().retained_entries
    }

    fn metadata(&self) -> &Metadata {
        self.environment.processes[self.node.slot()].disk.metadata()
    }

    fn stage(&mut self, update: MetadataUpdate) {
        match self.effect_timing() {
            EffectTiming::Now => self.environment.stage(self.node, update),
            EffectTiming::Later => self.defer(DeferredEffect::Stage(Box::new(update))),
            EffectTiming::Never => {}
        }
    }
}
