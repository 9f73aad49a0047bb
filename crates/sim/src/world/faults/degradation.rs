//! Faults of chosen links, and slow disks.

use crate::action_reports::{NoEffect, Origin};
use crate::active_faults::{Fault, FaultKind};
use crate::environment::slowdowns::{SlowDisks, SlowLinks};
use crate::record::periods::{FaultEffect, FaultKey};
use crate::replica::System;
use crate::world::World;
use crate::world::faults::Flap;
use crate::world::faults::FollowUp;
use crate::world::faults::applied::Applied;
use crate::world::faults::lifetime;
use whitewater_check::types::Nanos;
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::draws::{Chance, Key};
use whitewater_scenario::plan::{Action, Direction, LinkEffect, LinkFault, Target};

/// The links between two bitmasks of nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Links {
    pub nodes: u64,
    /// `u64::MAX` stands for all nodes.
    peers: u64,
    direction: Direction,
}

impl Links {
    /// The senders and the receivers of each direction. One that is not affected has none.
    fn directions(self) -> [(u64, u64); 2] {
        let outgoing = if self.direction == Direction::In { (0, 0) } else { (self.nodes, self.peers) };
        let incoming = if self.direction == Direction::Out { (0, 0) } else { (self.peers, self.nodes) };
        [outgoing, incoming]
    }

    fn action(self, effect: LinkEffect) -> Action {
        Action::Links(LinkFault::between(self.nodes, self.peers, self.direction, effect))
    }
}

impl<S: System> World<S> {
    /// Returns `None` if no other node has the peer's role.
    pub(super) fn start_link_fault(
        &mut self,
        fault: &LinkFault,
        nodes: u64,
        duration: Option<Nanos>,
        key: Key,
        origin: Origin,
    ) -> Option<Applied> {
        let links =
            Links { nodes, peers: self.choose_peers(fault.peer, nodes, key)?, direction: fault.direction };
        match &fault.effect {
            LinkEffect::Cut => self.cut_chosen_links(links, duration),
            LinkEffect::Flap(period) => {
                let flap = Flap::begin(&mut self.environment, origin, *period, duration);
                self.flap_links(links, flap);
                Some(self.until_first_step(self.environment.now))
            }
            LinkEffect::Slow(slowdown) => {
                self.log_action(links.action(fault.effect.clone()), duration);
                let fault @ Fault { id, .. } = self.faults.create(FaultKind::SlowLinks, nodes);
                let until = self.end_of_slowdown(duration);
                let slow_links =
                    SlowLinks { id, directions: links.directions(), until, slowdown: slowdown.clone() };
                self.environment.slowdowns.links.push(slow_links);
                self.environment.slowdowns.add_to_delays = !self.faults.ends_together;
                self.environment.interceptor.is_always_needed = true;
                self.environment.note_link_fault(
                    id,
                    (nodes, links.peers, links.direction),
                    FaultEffect::SlowLinks,
                );
                let adds_nothing =
                    slowdown.latency.max() == 0 && slowdown.jitter == 0 && slowdown.loss == Chance::NEVER;
                Some(
                    Applied { fault: Some(fault), ..self.if_linked() }
                        .unless(adds_nothing, NoEffect::NoChange),
                )
            }
        }
    }

    /// Cuts the links for one period, and schedules the next cut one period after this one ends.
    pub(super) fn flap_links(&mut self, links: Links, flap: Flap) {
        if let Some(duration) = flap.cut_duration(self.environment.now)
            && self.recovery.is_none()
            && let Some(step) = self.cut_chosen_links(links, Some(duration))
        {
            lifetime::begin_step(self, flap.action, step, duration);
            self.schedule_follow_up(flap.period.saturating_mul(2), FollowUp::FlapLinks(links, flap));
        }
    }

    fn cut_chosen_links(&mut self, links: Links, duration: Option<Nanos>) -> Option<Applied> {
        // A region that is cut off is a partition, which traces and explanations can show as one.
        if links.direction == Direction::Both
            && links.peers == self.view().nodes_where(|_| true) & !links.nodes
        {
            return self.partition_from_rest(&[links.nodes], duration);
        }
        self.log_action(links.action(LinkEffect::Cut), duration);
        let fault @ Fault { id, .. } = self.faults.create(FaultKind::LinkCut, links.nodes);
        for (from, to) in links.directions().into_iter().filter(|(from, _)| *from != 0) {
            self.environment.interceptor.begin_cut(id, from, to);
        }
        self.environment.note_link_fault(
            id,
            (links.nodes, links.peers, links.direction),
            FaultEffect::CutLinks,
        );
        Some(Applied { fault: Some(fault), ..self.if_linked() })
    }

    pub(super) fn slow_down_disks(
        &mut self,
        nodes: u64,
        latency: &Distribution,
        duration: Option<Nanos>,
    ) -> Applied {
        self.log_action(Action::SlowDisk(Target::Nodes(nodes), latency.clone()), duration);
        let fault @ Fault { id, .. } = self.faults.create(FaultKind::SlowDisk, nodes);
        let (since, until) = (self.environment.now, self.end_of_slowdown(duration));
        self.environment.slowdowns.disks.push(SlowDisks {
            id,
            nodes,
            since,
            until,
            latency: latency.clone(),
        });
        self.environment.note_fault(FaultKey::Id(id), nodes, FaultEffect::SlowDisk);
        Applied::from(fault)
            .unless(latency.max() == 0, NoEffect::NoChange)
            .unless(nodes & self.view().live_nodes() == 0, NoEffect::NodeDown)
    }

    /// A slowdown ends with `run_for` at the latest, unless it begins after that.
    fn end_of_slowdown(&self, duration: Option<Nanos>) -> Nanos {
        let (now, run_for) = (self.environment.now, self.plan.run_for);
        let end = duration.map_or(run_for, |duration| now.saturating_add(duration));
        if self.recovery.is_none() { end.min(run_for) } else { end }
    }
}
