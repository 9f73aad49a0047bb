//! Explains why no leader is elected (§5.2): which nodes are candidates, which are not, and whose timers never expire.

use crate::recording::FrameIndex;
use crate::recording::indexed_trace::{is_send_of, received_kind, sent_kind};
use crate::why::explainer::{Explainer, LineTopic};
use crate::why::facts::Fact::{After, Does, Meanwhile, NeverSince, NoLeader, Nth};
use crate::why::facts::{Act, Sentence, State, say};
use crate::why::format::{format_nodes, is_voter_in};
use crate::why::priority::Priority;
use std::collections::BTreeSet;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_sim::trace::{Record, RecordKind};

impl Explainer<'_> {
    /// Looks for wrongly reset timers after trace position `since_pos`, and shows the votes that were denied to the nodes in
    /// the bitmask `candidates`.
    pub(super) fn check_elections(&mut self, since_pos: usize, candidates: u64) {
        self.check_election_timer_resets(since_pos);
        self.node_ids().for_each(|node| self.check_starved_election_timer(node, since_pos));
        self.report_vote_refusals(since_pos, candidates);
    }

    /// Blames a voter that never times out, because the vote requests that it denies keep resetting its timer. Many
    /// designs reset it on entering a term, so one such reset is no fault.
    fn check_starved_election_timer(&mut self, node: NodeId, since_pos: usize) {
        let recording = self.recording;
        let since_pos = self
            .last_record_pos(node, RecordKind::ElectionTimeout, since_pos, usize::MAX)
            .unwrap_or(since_pos);
        let resets_timer = |(_, reply): &(usize, &Record)| {
            let election_deadline = |frame| recording.timers(node, frame).election;
            let frame = recording.step_end(reply.step, node);
            election_deadline(frame) != election_deadline(frame.saturating_sub(1))
        };
        let denials = self.records(since_pos, usize::MAX).filter(|(_, reply)| {
            reply.node == node && is_send_of(reply, "RequestVote reply") && reply.granted() == Some(false)
        });
        let resets = Vec::from_iter(denials.filter(resets_timer).map(|(pos, _)| pos));
        let is_blamed =
            self.lines.iter().any(|ranked_line| ranked_line.line.broken && ranked_line.line.at.node == node)
                || resets.iter().any(|pos| {
                    let event = recording.trace().step_start(self.record_at(*pos).step);
                    event.and_then(|(_, event)| self.illegal_timer_reset(event)).is_some()
                });
        if let Some(pos) = self.first_of_sustained_failures(&resets)
            && !is_blamed
            && self.is_voter_at_end(node)
            && self.is_leaderless(recording.frame_before(pos))
        {
            let habit = if recording.has_tick_timer {
                " (the habit `tick_timer`, which the preset `etcd` turns on)"
            } else {
                ""
            };
            let text = format!(
                "{node} resets its election timer on {}'s RequestVote, although it denies the vote{habit}; after {} such resets it has not timed out",
                self.record_at(pos).peer,
                resets.len()
            );
            self.blame_record(pos, "§5.2", text);
        }
    }

    /// Adds an explanation line for each running node that says how many elections the node started
    /// after trace position `since_pos`, or that it started none.
    pub(super) fn report_candidacies(&mut self, since_pos: usize, candidates: u64) {
        let since_text = self.describe_period_start(since_pos);
        let is_role_change_to = |role: Role| move |record: &Record| record.what == RecordKind::Became(role);
        let has_elected_leader =
            self.records(since_pos, usize::MAX).any(|(_, record)| is_role_change_to(Role::Leader)(record));
        let last_frame = self.recording.frames().len().saturating_sub(1);
        for node in self
            .node_ids()
            .filter(|node| candidates & node.bit() != 0 && self.recording.state(*node, last_frame).up)
        {
            let is_candidacy =
                |record: &Record| record.node == node && is_role_change_to(Role::Candidate)(record);
            let candidacy_count =
                self.records(since_pos, usize::MAX).filter(|(_, record)| is_candidacy(record)).count();
            let last_candidacy =
                self.records(since_pos, usize::MAX).rfind(|(_, record)| is_candidacy(record));
            match last_candidacy {
                Some(_) if has_elected_leader && candidacy_count == 1 => {}
                Some((pos, record)) => {
                    let act = Act::Record(record.what);
                    let nth = Nth { nodes: node.bit(), act, since: since_pos, count: candidacy_count };
                    let leader_clause = self.describe_leader_during(record.step, has_elected_leader);
                    let text = say!("{node} starts its {} election since {since_text}{}", nth, leader_clause);
                    self.add_line(Priority::FAILED_ELECTION, pos, "§5.2", (LineTopic::Vote, text));
                }
                None if self.is_non_voter_everywhere(node, last_frame) => {}
                None if !has_elected_leader && self.report_pre_votes(node, since_pos) => {}
                None if self.blocks_election_after_removal(node, since_pos) => {}
                None if !has_elected_leader
                    && (self.is_voter_at_end(node) || !self.has_blamed_step())
                    && self
                        .leaders_at(last_frame)
                        .iter()
                        .all(|(_, term)| *term < self.recording.state(node, last_frame).term) =>
                {
                    let text = match self.is_voter_at_end(node) {
                        true => say!(
                            "{node} has started no election since {since_text}{}",
                            self.config_clause(node, last_frame)
                        )
                        .stating(NeverSince(Act::Record(RecordKind::Became(Role::Candidate)), since_pos)),
                        false => self.describe_non_voter(node, last_frame).into(),
                    };
                    self.add_step_line(Priority::FAILED_ELECTION, node, last_frame, "§5.2", text);
                }
                None => {}
            }
        }
    }

    /// A clause that names the leader when `step` begins, or says that none has been elected.
    fn describe_leader_during(&self, step: u32, has_elected_leader: bool) -> Sentence {
        let Some((pos, event)) = self.recording.trace().step_start(step) else { return Sentence::default() };
        match self.leaders_at(self.recording.frame_before(pos)).into_iter().max_by_key(|(_, term)| *term) {
            Some((leader, term)) if leader != event.node => say!(
                ", while {leader} is {} of term {}",
                Meanwhile(leader, State::Role(Role::Leader)),
                Meanwhile(leader, State::Term(term))
            ),
            None if !has_elected_leader => say!("; still no leader").stating(NoLeader),
            Some(_) | None => Sentence::default(),
        }
    }

    /// Adds an explanation line with the number of pre-vote rounds that `node` started after trace
    /// position `since_pos`, and returns true if there were any. With PreVote, a node starts an election
    /// only after a majority grants its pre-vote (thesis §9.6).
    fn report_pre_votes(&mut self, node: NodeId, since_pos: usize) -> bool {
        let is_pre_vote = |record: &Record| {
            record.node == node
                && sent_kind(record.what).is_some_and(|(kind, _)| kind.standard_name() == "PreVote")
        };
        let pre_vote_steps: BTreeSet<u32> = self
            .records(since_pos, usize::MAX)
            .filter(|(_, record)| is_pre_vote(record))
            .map(|(_, record)| record.step)
            .collect();
        let last_pre_vote = self.records(since_pos, usize::MAX).rfind(|(_, record)| is_pre_vote(record));
        let Some((pos, _)) = last_pre_vote else { return false };
        let nth = Nth {
            nodes: node.bit(),
            act: Act::Sends("PreVote"),
            since: since_pos,
            count: pre_vote_steps.len(),
        };
        let text = say!(
            "{node} starts its {} pre-vote since {}; none led to an election",
            nth,
            self.describe_period_start(since_pos)
        );
        let text = text.stating(NeverSince(Act::Record(RecordKind::Became(Role::Candidate)), since_pos));
        let frame = self.recording.frame_before(pos);
        let text = say!("{}{}", text, self.config_clause(node, frame));
        self.add_line(Priority::FAILED_ELECTION, pos, "thesis §9.6", text);
        true
    }

    /// A clause if the node that receives the message at `pos` does not know its sender as a voter. It must answer all the
    /// same (thesis §4.1).
    pub(super) fn unknown_sender_clause(&self, pos: usize) -> String {
        let Record { node, peer, .. } = *self.record_at(pos);
        let members = self.recording.state(node, self.recording.frame_before(pos)).members;
        if is_voter_in(members, peer) {
            return String::new();
        }
        format!("; its configuration ({members}) lacks {peer} as a voter, which must not matter")
    }

    /// Names the configuration that `node` uses, unless every node is a voter in it.
    fn config_clause(&self, node: NodeId, frame: FrameIndex) -> String {
        let members = self.recording.state(node, frame).members;
        match members == Membership::with_first_voters(self.recording.nodes().into()) {
            true => String::new(),
            false => format!("; it uses {}", self.describe_config(node, members, frame)),
        }
    }

    /// Returns true if `node` is a voter in the cluster configuration that the node itself uses at the
    /// end of the run.
    pub(super) fn is_voter_at_end(&self, node: NodeId) -> bool {
        let last_frame = self.recording.frames().len().saturating_sub(1);
        is_voter_in(self.recording.state(node, last_frame).members, node)
    }

    /// Returns true if `node` is not a voter in any leader's configuration. If there is no leader, the
    /// configurations of all nodes are checked.
    fn is_non_voter_everywhere(&self, node: NodeId, last_frame: FrameIndex) -> bool {
        let leaders = self.leaders_at(last_frame);
        let mut config_holders = self.node_ids().filter(|other_node| {
            leaders.is_empty() || leaders.iter().any(|(leader, _)| leader == other_node)
        });
        let has_voters = self.node_ids().any(|other_node| self.is_voter_at_end(other_node));
        has_voters
            && !config_holders.any(|config_holder| {
                let latest_config = self.latest_config(config_holder, Index::MAX, last_frame);
                is_voter_in(self.recording.state(config_holder, last_frame).members, node)
                    || latest_config.is_some_and(|(_, config)| is_voter_in(config, node))
            })
    }

    /// Blames the last step after trace position `since_pos` that reset an election timer on a stale AppendEntries or
    /// while denying a vote. Only a message from the current leader, or granting a vote, may reset the timer (§5.2).
    fn check_election_timer_resets(&mut self, since_pos: usize) {
        let events = self.records(since_pos, usize::MAX).map(|(_, event)| event);
        let resets =
            Vec::from_iter(events.filter_map(|event| Some((event, self.illegal_timer_reset(event)?))));
        let Some(&(event, frame)) = resets.last() else { return };
        let node = event.node;
        let reason = if event.what == RecordKind::Received(Kind::RequestVote) {
            say!("rejects it").stating(Does(Act::DeniesVote(event.peer)))
        } else {
            say!("is in term {}", After(State::Term(self.recording.state(node, frame).term)))
        };
        let nodes = resets.iter().fold(0, |nodes, (event, _)| nodes | event.node.bit());
        let count_clause = match resets.len() {
            1 => String::new(),
            count => format!(
                " ({count} such resets on {} since {})",
                format_nodes(nodes),
                self.describe_period_start(since_pos)
            ),
        };
        let text = say!(
            "{node} resets its election timer{}, although it {}{count_clause}",
            self.fields.format_trigger(event),
            reason
        );
        self.blame_step(node, frame, "§5.2", text);
    }

    /// If `event` begins a step that must not reset the election timer but does, returns the end of that step.
    fn illegal_timer_reset(&self, event: &Record) -> Option<FrameIndex> {
        let (recording, node) = (self.recording, event.node);
        let kind = received_kind(event.what)
            .filter(|kind| matches!(kind, Kind::RequestVote | Kind::AppendEntries))?;
        let frame = self.finished_step_end(event.step, node)?;
        let [old_deadline, new_deadline] =
            [frame - 1, frame].map(|frame| recording.timers(node, frame).election);
        let [state_before, state] = [frame - 1, frame].map(|frame| recording.state(node, frame));
        // A node that enters a new term may restart its timer.
        if old_deadline? == new_deadline? || state_before.term != state.term || state.role == Role::Leader {
            return None;
        }
        let is_denial = |(_, reply): (usize, &Record)| {
            is_send_of(reply, "RequestVote reply")
                && reply.peer == event.peer
                && reply.granted() == Some(false)
        };
        let is_illegal = if kind == Kind::RequestVote {
            recording.trace().step_records(event.step).any(is_denial)
        } else {
            Term::from(event.term) < state.term
        };
        is_illegal.then_some(frame)
    }

    /// Describes the event at trace position `since_pos`, to complete a sentence such as "n1 starts its 3rd
    /// election since ...". Position 0 stands for the start of the run.
    pub(super) fn describe_period_start(&self, since_pos: usize) -> String {
        match self.record_at(since_pos) {
            _ if since_pos == 0 => "the run began".to_owned(),
            record if record.what == RecordKind::Crashed => format!("{}'s crash", record.node),
            record if record.what == RecordKind::Became(Role::Leader) => {
                format!("{} was elected", record.node)
            }
            _ => "the faults ended".to_owned(),
        }
    }
}
