//! Passes messages, fsyncs and the state machine's work through the queues of a scenario's `capacity`.
//!
//! A message waits for those before it, unless it overtakes their data. It is transmitted, and then has its latency. An fsync writes its bytes, and then
//! has its latency. Work blocks a node in the middle of a step, as a blocking fsync does.

use crate::capacity::pipe::{NANOS_PER_SECOND, scale};
use crate::capacity::{HEADER_BYTES, QueuedMessage};
use crate::environment::Environment;
use crate::environment::node_messages::{DeliveryDecision, Envelope, message_trace_detail};
use crate::queue::event::{Resource, ScheduledEvent};
use crate::record::trace::RecordKind;
use whitewater_check::observe::MessageInfo;
use whitewater_check::types::{Index, Nanos, NodeId};
use whitewater_scenario::format_bytes;
use whitewater_scenario::text::format_duration;

impl Environment {
    fn node_ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.processes.len() as u8).map(NodeId)
    }

    #[inline]
    fn wake(&mut self, resource: Resource, time: Option<Nanos>) {
        if let Some(time) = time {
            self.queue.push(time, ScheduledEvent::Served(resource).pack());
        }
    }

    /// Applies the scenario's rates and the active throttles to every resource.
    pub(crate) fn update_rates(&mut self) {
        for node in self.node_ids() {
            let links = self.node_ids().map(|to| Resource::Link(node, to));
            for resource in links.chain([Resource::Disk(node), Resource::Machine(node)]) {
                let due_at = self.capacity.update_rate(self.now, resource);
                self.wake(resource, due_at);
            }
        }
    }

    /// Counts a message, and returns its size and its fate, which a full buffer changes.
    #[inline(never)]
    pub(super) fn admit_to_link(
        &mut self,
        (from, to): (NodeId, NodeId),
        info: &MessageInfo,
        fate: (RecordKind, Nanos, DeliveryDecision),
    ) -> (u64, (RecordKind, Nanos, DeliveryDecision)) {
        let capacity = &mut self.capacity;
        let own_bytes = capacity.hosts[from.slot()].next_payload_bytes.take();
        let payload_bytes = own_bytes.unwrap_or_else(|| capacity.payload_bytes(info));
        let bytes = payload_bytes.saturating_add(HEADER_BYTES);
        if matches!(fate.0, RecordKind::Cut(_)) {
            return (bytes, fate);
        }
        capacity.hosts[to.slot()].inbound.on_send(info, payload_bytes);
        if capacity.link(from, to).pipe.waiting() > capacity.plan.link_buffer {
            self.record_overflow(from, to);
            return (bytes, (RecordKind::Lost(info.kind), 0, DeliveryDecision::Dropped));
        }
        // A real sender finds no connection to a node that is down, and so transmits nothing.
        if self.processes[to.slot()].is_up {
            let link = capacity.link_mut(from, to);
            link.sent_bytes = link.sent_bytes.saturating_add(bytes);
            link.max_queued_bytes =
                link.max_queued_bytes.max(link.pipe.queued(self.now).saturating_add(bytes));
        }
        if !matches!(fate.2, DeliveryDecision::InFlight { .. }) {
            let due_at = capacity.link_mut(from, to).pipe.push(self.now, bytes, None);
            self.wake(Resource::Link(from, to), due_at);
        }
        (bytes, fate)
    }

    #[cold]
    fn record_overflow(&mut self, from: NodeId, to: NodeId) {
        self.capacity.hosts[to.slot()].inbound.overflow_count += 1;
        if self.node_log.is_some() {
            let waiting = format_bytes(self.capacity.link(from, to).pipe.waiting());
            self.record_node_log_line(from, &format!("link to {to}: the buffer is full ({waiting})"));
        }
    }

    /// Queues a message on its link. It arrives `latency` after its last byte has left.
    #[inline(never)]
    pub(super) fn transmit(&mut self, slot: u32, bytes: u64, latency: Nanos) {
        let Envelope { from, to, .. } = self.messages[slot];
        let may_overtake = self.capacity.plan.overtaking && bytes == HEADER_BYTES;
        let pipe = &mut self.capacity.link_mut(from, to).pipe;
        if pipe.is_instant() {
            return self.schedule(latency, ScheduledEvent::DeliverMessage(slot));
        }
        if may_overtake && pipe.queued(self.now) > pipe.job_count() * HEADER_BYTES {
            // Its bytes still take their share of the link.
            pipe.push(self.now, bytes, None);
            let delay = latency.saturating_add(pipe.time_for(bytes));
            return self.schedule(delay, ScheduledEvent::DeliverMessage(slot));
        }
        let due_at = pipe.push(self.now, bytes, Some(QueuedMessage { slot, sent_at: self.now, latency }));
        self.wake(Resource::Link(from, to), due_at);
    }

    /// Queues the unsynced bytes of `node` on its disk. The fsync ends `latency` after them.
    #[inline(never)]
    pub(super) fn write_then_sync(&mut self, node: NodeId, latency: Nanos) {
        let host = &mut self.capacity.hosts[node.slot()];
        let bytes = std::mem::take(&mut host.unsynced_bytes);
        if host.disk.is_instant() {
            return self.complete_sync_after(node, latency);
        }
        let due_at = host.disk.push(self.now, bytes, latency);
        self.wake(Resource::Disk(node), due_at);
    }

    fn complete_sync_after(&mut self, node: NodeId, latency: Nanos) {
        self.schedule(latency, ScheduledEvent::SyncCompleted(node, self.processes[node.slot()].incarnation));
    }

    /// Ends the first job of a resource, unless a crash or a new rate has outdated the event. Returns the node whose
    /// step can now continue.
    #[inline(never)]
    pub(crate) fn finish_job(&mut self, resource: Resource) -> Option<NodeId> {
        let now = self.now;
        match resource {
            Resource::Link(from, to) => {
                let (message, next_due_at) = self.capacity.link_mut(from, to).pipe.pop_if_due(now)?;
                self.wake(resource, next_due_at);
                let delay = self.capacity.link_mut(from, to).delay_after_queue(now, message?);
                self.schedule_arrival(message?.slot, delay);
                None
            }
            Resource::Disk(node) => {
                let (latency, next_due_at) = self.capacity.hosts[node.slot()].disk.pop_if_due(now)?;
                self.wake(resource, next_due_at);
                self.complete_sync_after(node, latency);
                None
            }
            Resource::Machine(node) => self.capacity.hosts[node.slot()].machine.pop_if_due(now).map(|_| node),
        }
    }

    #[inline(never)]
    pub(super) fn charge_applies(&mut self, node: NodeId, entry_count: u64) {
        self.block_for(node, self.capacity.plan.apply_time.saturating_mul(entry_count));
    }

    #[cold]
    pub(crate) fn charge_snapshot(&mut self, node: NodeId) {
        self.capacity.has_blocking_snapshots = true;
        self.capacity.blocking_snapshot_count += 1;
        self.log_work(node, "taking a snapshot", self.capacity.snapshot_time(node));
        self.block_for(node, self.capacity.plan.snapshot_time);
    }

    #[cold]
    pub(super) fn charge_restore(&mut self, node: NodeId, last_index: Index) {
        let time = self.capacity.restore_time(node);
        let host = &mut self.capacity.hosts[node.slot()];
        if !self.processes[node.slot()].is_starting {
            host.inbound.on_install(last_index);
            host.install_streak.on_install(self.counters.action_count);
            // A system that reports no chunks has now shown how many it sends.
            let sent_count = Some(host.inbound.highest_chunk.into()).filter(|count| *count > 0);
            self.capacity.chunk_count = self.capacity.chunk_count.or(sent_count);
        }
        let work = scale(time, host.machine.rate(), NANOS_PER_SECOND);
        self.log_work(node, "restoring a snapshot", time);
        self.block_for(node, work);
    }

    fn log_work(&mut self, node: NodeId, activity: &str, time: Nanos) {
        if self.node_log.is_some() && time > 0 {
            self.record_node_log_line(
                node,
                &format!("{activity} blocks the node for {}", format_duration(time)),
            );
        }
    }

    fn block_for(&mut self, node: NodeId, work: Nanos) {
        if work > 0 {
            self.processes[node.slot()].is_blocked_on_sync = true;
            let due_at = self.capacity.hosts[node.slot()].machine.push(self.now, work, ());
            self.wake(Resource::Machine(node), due_at);
        }
    }

    /// Loses all that is queued for or by a process that ends or starts.
    pub(crate) fn discard_queues_of(&mut self, node: NodeId) {
        if self.capacity.is_modelled {
            self.capacity.hosts[node.slot()].stop();
            self.node_ids().for_each(|peer| self.discard_queues_between(node, peer));
        }
    }

    /// Loses the messages between two nodes that have not been transmitted.
    pub(crate) fn discard_queues_between(&mut self, a: NodeId, b: NodeId) {
        for (from, to) in [(a, b), (b, a)] {
            while let Some(message) = self.capacity.link_mut(from, to).pipe.pop(self.now) {
                let Some(QueuedMessage { slot, .. }) = message else { continue };
                let Envelope { sent_step, info, .. } = self.messages[slot];
                self.trace_node_event(
                    to,
                    RecordKind::Severed(info.kind),
                    message_trace_detail(from, sent_step, &info),
                );
                self.messages.release(slot);
                self.break_connection(from, to);
            }
        }
    }
}
