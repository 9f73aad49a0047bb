//! Reports what has changed in a step as events.

use alloc::boxed::Box;

use crate::features::Time;
use crate::members::{Members, NodeSet};
use crate::service::Raft;
use crate::service::identity::version::Admission;
use crate::service::output::Event;
use crate::service::state_machine::StateMachine;
use crate::service::storage::Storage;
use crate::types::{NodeId, Role, Term};

/// What has been reported so far.
#[derive(Debug, Default)]
pub(super) struct Monitor {
    election_term: Term,
    leader: Option<(Term, NodeId)>,
    members: Members,
    /// The version of this node's storage that first had `members`, or a later one.
    pub(super) members_written_by: (Admission, u64),
    unreachable: NodeSet,
    /// The voters that have been found empty since they last sent a Raft message.
    pub(super) lost_voters: NodeSet,
    next_contact_check: Time,
}

impl<M: StateMachine, S: Storage<M::Command>> Raft<M, S> {
    #[inline]
    pub(super) fn report_changes(&mut self) {
        let Self { node, driver, monitor, .. } = self;
        let term = node.current_term();
        let leader = node.leader_hint().map(|leader| (term, leader));
        if leader != monitor.leader {
            let lost = monitor.leader.map(|(_, leader)| Event::LeaderLost(leader));
            leader
                .map(|(term, leader)| Event::LeaderElected(term, leader))
                .or(lost)
                .into_iter()
                .for_each(|event| driver.report(event));
            (monitor.leader, monitor.unreachable) = (leader, NodeSet::default());
        }
        if node.role() == Role::Candidate && term != monitor.election_term {
            monitor.election_term = term;
            driver.report(Event::ElectionStarted(term));
        }
        if node.state().members != monitor.members {
            monitor.members = node.state().members;
            if let Some(identity) = &driver.persistence.identity {
                let version = &identity.metadata.version;
                monitor.members_written_by = (version.admission, version.write_count);
            }
            driver.report(Event::MembersChanged(Box::new(monitor.members)));
        }
        if node.role() == Role::Leader && driver.timers.now >= monitor.next_contact_check {
            monitor.next_contact_check = driver.timers.now.saturating_add(driver.timers.heartbeat_interval);
            self.report_contacts();
        }
    }

    fn report_contacts(&mut self) {
        let members = self.members().all_nodes();
        let unreachable: NodeSet = members.iter().filter(|peer| !self.is_in_contact(*peer)).collect();
        for peer in members.iter() {
            match (self.monitor.unreachable.contains(peer), unreachable.contains(peer)) {
                (false, true) => self.driver.report(Event::PeerUnreachable(peer)),
                (true, false) => self.driver.report(Event::PeerReachable(peer)),
                (false, false) | (true, true) => {}
            }
        }
        self.monitor.unreachable = unreachable;
    }
}
