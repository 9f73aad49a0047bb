//! Explains why a cluster makes no progress (§5.6): faults that last until the end, why no leader is elected, and why a
//! leader cannot commit.

use crate::recording::Moment;
use crate::recording::tape::{arrived, is_granted, is_sent, left, receives};
use crate::why::format::{end, list, message, millis, nodes, occasion, role};
use crate::why::priority::Priority;
use crate::why::quorums::Quorum;
use crate::why::slice::{Slice, Topic};
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Index, Nanos, NodeId, Term};
use whitewater_sim::administered::Administered;
use whitewater_sim::decoded::{LinkState, TraceEvent};
use whitewater_sim::trace::{DiskState, Record, What};
use whitewater_sim::words::Transferred;

const NANOS_PER_SECOND: Nanos = 1_000_000_000;

/// A transfer of leadership has failed, and an election is long past, after this many of the shortest election timeouts.
const PATIENCE: Nanos = 20;

impl Slice<'_> {
    pub(in crate::why) fn stalled(&mut self) {
        let film = self.film;
        let last = film.moments().len().saturating_sub(1);
        let since = self.settle_start().unwrap_or(0);
        self.settle_start().into_iter().for_each(|start| self.faults_end(start));
        self.show_recovery_crashes();
        let unresolved = self.last_recovery_crash().unwrap_or(since);
        self.all().for_each(|node| self.plight(node, last));
        self.all().for_each(|node| self.halts(node, since, last));
        self.all().for_each(|node| _ = self.wrong_configuration(node, last));
        if self.stuck_request(last) {
            return;
        }
        self.unelected(unresolved.max(self.lasting_election(last).unwrap_or(0)));
        self.all().for_each(|node| self.ignores_newer_term(node, last));
        self.all().for_each(|node| self.stops_applying(node, last));
        self.all().for_each(|node| self.skips_last_entries(node, last));
        self.all().for_each(|node| self.backlog(node, last));
        self.rejections(unresolved);
        self.heartbeats(since);
        for (node, term) in self.leaders(last) {
            let frame = film.frame(node, last);
            let text = (
                Topic::End,
                format!(
                    "{node} is still leader of term {term}; its log {}, commitIndex is {}",
                    end(film.last(node, last)),
                    frame.commit_index
                ),
            );
            self.tell(Priority::STALLED_LEADER, node, last, "§5.3", text);
            self.brings_nothing_through(node, last);
            self.followers(node, last);
            self.peers(node, last)
                .for_each(|peer| self.falls_behind(node, peer, film.before(unresolved), last));
            self.hands_over_for_ever(node);
        }
        self.stuck_exchanges(since, last);
    }

    /// The position of the last election, if its winner has led for a long time since. Earlier elections are over.
    fn lasting_election(&self, last: Moment) -> Option<usize> {
        let (place, elected) =
            self.records(0, usize::MAX).rfind(|(_, it)| it.what == What::Became(Role::Leader))?;
        let has_lasted = self.elapsed(self.film.after(place), last) > PATIENCE * self.film.patience();
        (has_lasted && self.leaders(last).contains(&(elected.node, elected.term.into()))).then_some(place)
    }

    /// A leader that hands over refuses requests, but it must give up after the longest election timeout (thesis §3.10).
    fn hands_over_for_ever(&mut self, leader: NodeId) {
        let own = |record: &Record| record.node == leader;
        let refused =
            self.records(0, usize::MAX).rfind(|(_, record)| own(record) && record.what == What::Refused);
        let Some((place, refused)) = refused else { return };
        let is_over = |record: &Record| {
            let ended =
                [Transferred::Done, Transferred::GaveUp].map(|how| Some(Administered::TransferEnded(how)));
            own(record)
                && (matches!(record.what, What::Became(_)) || ended.contains(&Administered::of(record)))
        };
        let begins = |record: &Record| {
            let refused = Some(Administered::TransferEnded(Transferred::Refused));
            let is_refused =
                self.film.tape().of_step(record.step).any(|(_, other)| Administered::of(other) == refused);
            own(record) && Administered::of(record) == Some(Administered::TransferAsked) && !is_refused
        };
        let since = self.records(0, place).rfind(|(_, record)| is_over(record)).map_or(0, |(place, _)| place);
        let requests: Vec<_> = self.records(since, place).filter(|(_, record)| begins(record)).collect();
        // An accepted request for another target starts a new transfer, with a new deadline.
        let is_replaced = |(began, asked): &(usize, &Record)| {
            let open = *began..self.overdue_timer(*began, place).unwrap_or(place);
            requests.iter().any(|(at, other)| open.contains(at) && other.peer != asked.peer)
        };
        let Some(&(began, asked)) = requests.iter().find(|request| !is_replaced(request)) else { return };
        let waits = refused.time - asked.time;
        if waits > PATIENCE * self.film.patience() {
            let (to, seconds) = (asked.peer, waits / NANOS_PER_SECOND);
            let text =
                format!("{leader} still rejects requests {seconds}s into its leadership transfer to {to}");
            self.tell_of(Priority::ENDLESS_TRANSFER, place, "thesis §3.10", text);
            if let Some(timer) = self.overdue_timer(began, place) {
                let text = format!(
                    "{leader} does not abort the transfer to {to} when its timer fires {} after the request; \
                     the max election timeout is {}",
                    millis(self.record(timer).time - asked.time),
                    millis(self.film.election_timeout_max)
                );
                self.accuse_at(timer, "thesis §3.10", text);
            }
            self.admin_request(began);
            self.removed_target(began);
        }
    }

    /// The first timer of a node before `until` that fires more than the longest election timeout after
    /// `began`, by the node's own clock.
    fn overdue_timer(&self, began: usize, until: usize) -> Option<usize> {
        let Record { node, step, .. } = *self.record(began);
        let deadline = self.film.leader_clock(node, step)?.saturating_add(self.film.election_timeout_max);
        let is_overdue = |record: &Record| {
            let is_timer =
                record.node == node && matches!(record.what, What::Interval | What::ElectionTimeout);
            is_timer && self.film.leader_clock(node, record.step).is_some_and(|clock| clock > deadline)
        };
        self.records(began, until).find(|(_, record)| is_overdue(record)).map(|(place, _)| place)
    }

    /// Reports the faults that last until the end of the run and keep a node from working.
    fn plight(&mut self, node: NodeId, last: Moment) {
        let Some(plight) = self.film.plight(node).filter(|_| self.film.frame(node, last).up) else { return };
        let own = |what: What| move |record: &Record| record.node == node && record.what == what;
        let links = LinkState::after(self.film.tape().records());
        let cuts =
            links.partitions().filter(|(_, partition)| partition.cut_links().any(|(_, to)| to == node));
        if let Some((place, _)) = cuts.last().filter(|_| plight.unheard != 0) {
            let text = format!("a partition blocks messages to {node} from {}", nodes(plight.unheard));
            self.tell_of(Priority::LASTING_FAULT, place, "", text);
        }
        if plight.paused {
            self.since(own(What::Paused), format!("{node} is paused for the rest of the run"));
        }
        let disk = match plight.disk {
            DiskState::Works | DiskState::Damaged | DiskState::Wiped => return,
            DiskState::Stalled => "stalls",
            DiskState::Failing => "fails",
            DiskState::Full => "is full",
        };
        self.since(own(What::Disk(plight.disk)), format!("{node}'s disk {disk} for the rest of the run"));
    }

    /// Reports a node that halts after faults have ended, and is down at the end.
    fn halts(&mut self, node: NodeId, since: usize, last: Moment) {
        let halts = |record: &Record| record.node == node && record.what == What::Halted;
        let halt = self.records(since, usize::MAX).rfind(|(_, record)| halts(record));
        if let Some((place, _)) = halt.filter(|_| !self.film.frame(node, last).up) {
            let crash = self.first_record(node, What::Crashed, place, usize::MAX).unwrap_or(place);
            self.tell_of(Priority::LASTING_FAULT, crash, "", (Topic::Crash, format!("{node} halts")));
        }
    }

    /// Reports a condition that has lasted since the last matching record.
    fn since(&mut self, is: impl Fn(&Record) -> bool, text: String) {
        if let Some((place, _)) = self.records(0, usize::MAX).rfind(|(_, record)| is(record)) {
            self.tell_of(Priority::LASTING_FAULT, place, "", text);
        }
    }

    /// A node that receives a message with a higher term must enter that term (§5.1). It may ignore a request for votes
    /// while it hears from a leader (thesis §4.2.3). A node that enters or writes the term at any time is not
    /// stalled by the message.
    fn ignores_newer_term(&mut self, node: NodeId, last: Moment) {
        let film = self.film;
        let counts = |kind: Kind| match kind {
            Kind::AppendEntries | Kind::AppendEntriesReply | Kind::RequestVoteReply => true,
            Kind::Named(_) => kind.standard_name().ends_with("Reply"),
            Kind::RequestVote | Kind::InstallSnapshot | Kind::Other => false,
        };
        let written = self
            .records(0, usize::MAX)
            .filter(|(_, record)| record.node == node && record.what == What::Wrote)
            .map(|(_, record)| Term::from(record.term));
        let entered = film.reel(node).frames.iter().map(|(_, frame)| frame.term);
        let highest = written.chain(entered).max().unwrap_or(0);
        // A PreVoteReply may repeat the term of the request, which no node has entered.
        let is_proposed = |place: usize, event: &Record| {
            receives(event, "PreVoteReply")
                && (is_granted(event)
                    || film.tape().sender(place).is_some_and(|sent| {
                        let sent = film.end_of(self.record(sent).step, event.peer);
                        film.frame(event.peer, sent).term < Term::from(event.term)
                    }))
        };
        let ignored = |moment: &Moment| {
            let Some((place, event)) = film.event(node, *moment) else { return false };
            arrived(event.what).is_some_and(counts)
                && film.frame(node, *moment).up
                && highest < Term::from(event.term)
                && !is_proposed(place, event)
        };
        let Some(moment) = (0..=last).rev().find(ignored) else { return };
        let Some((_, event)) = film.event(node, moment) else { return };
        let frame = film.frame(node, moment);
        let text = format!("{node} remains {} in term {}{}", role(frame.role), frame.term, occasion(event));
        self.accuse(node, moment, "§5.1", text);
    }

    /// Returns true if the system may be waiting for a numbered timer, which a recording shows only once it
    /// fires.
    pub(in crate::why) fn may_await_numbered_timer(&self, since: Moment) -> bool {
        let moments = self.film.moments();
        let remaining =
            moments.last().zip(moments.get(since)).map_or(0, |(last, then)| last.time - then.time);
        let is_numbered = |record: &Record| matches!(record.event(), TraceEvent::Interval { timer: Some(_) });
        remaining < self.film.patience() || self.records(0, usize::MAX).any(|(_, record)| is_numbered(record))
    }

    /// A leader must send heartbeats to every node before an election timeout expires (§5.2, §5.6). Checks the last
    /// leader that did not, after this position of the trace.
    fn heartbeats(&mut self, since: usize) {
        let film = self.film;
        let end = film.moments().last().map_or(0, |last| last.time);
        let became = |record: &Record| record.what == What::Became(Role::Leader);
        let (mut slow, mut silent) = (false, false);
        for (place, record) in self.records(since, usize::MAX).rev().filter(|(_, record)| became(record)) {
            let (leader, term) = (record.node, record.term);
            let until = self.records(place + 1, usize::MAX).find(|(_, later)| {
                let ends = matches!(later.what, What::Became(_) | What::Crashed);
                later.node == leader && ends
            });
            let lasted = until.map_or(end, |(_, later)| later.time) - record.time;
            let led = film.end_of(record.step, leader);
            let timers = film.timers(leader, led);
            let next = timers.interval.map_or(0, |due| due.saturating_sub(record.time));
            // Some leaders start the timer only when a follower replies.
            let idle = (led..film.moments().len())
                .take_while(|moment| film.frame(leader, *moment).role == Role::Leader)
                .map(|moment| film.timers(leader, moment))
                .all(|timers| timers.interval.is_none() && timers.election.is_none());
            let leads = film.frame(leader, led).role == Role::Leader;
            // A node with one timer for all its deadlines may bring it forward in a later step.
            let fires_in_time = self
                .records(place, usize::MAX)
                .take_while(|(_, later)| later.time <= record.time + film.patience())
                .any(|(_, later)| later.node == leader && later.what == What::Interval);
            if idle && leads && !slow && !self.may_await_numbered_timer(led) {
                let text = (
                    Topic::Election,
                    format!("{leader} never starts its heartbeat timer as leader in term {term}"),
                );
                self.accuse_at(place, "§5.2", text);
                slow = true;
            } else if next > film.patience() && !fires_in_time && !slow {
                let text = (
                    Topic::Election,
                    format!(
                        "{leader} becomes leader of term {term} with its next heartbeat due in {} (min \
                 election timeout {})",
                        millis(next),
                        millis(film.patience())
                    ),
                );
                self.accuse_at(place, "§5.6", text);
                slow = true;
            }
            let from = film.noted(led.saturating_sub(1));
            let reign = || self.records(from, until.map_or(usize::MAX, |(place, _)| place));
            let sends = |peer: NodeId| {
                let to =
                    |(_, sent): (usize, &Record)| (sent.node, sent.peer) == (leader, peer) && is_sent(sent);
                reign().any(to)
            };
            let peers = self.peers(leader, self.film.before(place));
            let left_out: Vec<NodeId> = peers.filter(|peer| !sends(*peer)).collect();
            if lasted > film.patience() && !left_out.is_empty() && !silent {
                let text =
                    format!("{leader} sends nothing to {} while leader of term {term}", list(left_out));
                self.accuse_at(place, "§5.2", text);
                silent = true;
            }
        }
    }

    /// A leader must commit what a quorum holds (§5.3). Reports the step in which it could have done so.
    fn brings_nothing_through(&mut self, leader: NodeId, last: Moment) {
        let film = self.film;
        let frame = film.frame(leader, last);
        // The commit may be waiting in the leader's queue.
        if !self.tells_acknowledgements() || self.backlogged_since(leader, last).is_some() {
            return;
        }
        let mut copies = self.copies(leader, frame.term, last);
        copies.push((leader, film.reel(leader).disk.whole(last).len() as Index));
        copies.sort_by_key(|(_, index)| std::cmp::Reverse(*index));
        let mut holding = 0;
        let enough = copies.iter().find(|(node, _)| {
            holding |= node.bit();
            self.is_quorum(Quorum::Commit, frame.members, holding)
        });
        let Some((_, index)) = enough.copied() else { return };
        let own = film.term_at(leader, index, last) == Some(frame.term);
        if !own || index <= frame.commit_index {
            return;
        }
        // Under load, the first entry that it could have committed shows when the trouble began.
        let log = film.reel(leader).memory.whole(last);
        let is_own = |at: &Index| log.get(*at as usize - 1).is_some_and(|entry| entry.term == frame.term);
        let index = (frame.commit_index + 1..index).find(is_own).unwrap_or(index);
        let holders = |moment: Moment| {
            let copies = self.copies(leader, frame.term, moment);
            let held =
                copies.iter().filter(|(_, held)| *held >= index).fold(0, |set, (node, _)| set | node.bit());
            held | film.stored(leader, index, moment).map_or(0, |_| leader.bit())
        };
        // The number of copies only grows while a leader leads.
        let adopted = film.reel(leader).since(last, |it| it.members == frame.members).unwrap_or(0);
        let moments: Vec<Moment> = self.steps_of(leader).filter(|moment| *moment >= adopted).collect();
        let first = moments
            .partition_point(|moment| !self.is_quorum(Quorum::Commit, frame.members, holders(*moment)));
        let moment = moments.get(first).copied().unwrap_or(last);
        let text = format!(
            "{leader} leaves entry {index} from its term uncommitted, although a quorum ({}) has it from here on",
            nodes(holders(moment))
        );
        self.accuse(leader, moment, "§5.3", text);
    }

    /// Reports the last message from a leader to each follower, and the last reply.
    fn followers(&mut self, leader: NodeId, last: Moment) {
        for peer in self.peers(leader, last) {
            let way = |record: &Record, from: NodeId, to: NodeId, of: Kind| {
                let kind = left(record.what).map(|(kind, _)| kind);
                (record.node, record.peer, kind) == (from, to, Some(of))
            };
            let all = || self.records(0, usize::MAX);
            let sent = all().rfind(|(_, record)| way(record, leader, peer, Kind::AppendEntries));
            let said = all().rfind(|(_, record)| way(record, peer, leader, Kind::AppendEntriesReply));
            let up = self.film.frame(peer, last).up;
            if up {
                self.deceived(leader, peer, last);
                self.unacked_match(leader, peer);
                let answered = said.and_then(|(_, said)| self.film.tape().event(said.step));
                let request = answered.and_then(|(place, _)| self.received(place));
                request.into_iter().for_each(|received| {
                    self.judge(&received);
                });
            }
            let log = self.film.last(peer, last);
            let state = if up { format!("{peer}'s log {}", end(log)) } else { format!("{peer} is down") };
            if !up {
                self.stays_down(peer);
            }
            let Some((place, record)) = sent else {
                let text = format!("{leader} has sent no AppendEntries to {peer}; {state}");
                self.tell(Priority::STALLED_REPLICATION, leader, last, "§5.3", text);
                continue;
            };
            // A leader may back off from a node that is down, or that has not yet read its earlier messages.
            if up && self.backlogged_since(peer, last).is_none() {
                self.leaves_out(leader, peer);
            }
            self.sends_snapshot(leader, peer);
            let answer = said.map_or(String::new(), |(_, said)| match said.granted() {
                // The reply to a heartbeat may acknowledge nothing.
                Some(true) if self.tells_acknowledgements() && said.event().log_index() > 0 => {
                    format!(" and it last acked index {}", said.event().log_index())
                }
                Some(_) | None => String::new(),
            });
            let acked = self.copies(leader, self.film.frame(leader, last).term, last);
            let is_explained = self.has_blame();
            if !up || is_explained || acked.contains(&(peer, self.film.frame(leader, last).last_index)) {
                continue;
            }
            let text = format!("{leader} sends its last {} to {peer}; {state}{answer}", message(record));
            self.tell_of(Priority::STALLED_REPLICATION, place, "§5.3", text);
        }
    }

    /// A leader must repeat its requests until it gets a reply (§5.3). If it has not sent anything to a follower for a
    /// long time, reports the first heartbeat that only went to others.
    fn leaves_out(&mut self, leader: NodeId, peer: NodeId) {
        let film = self.film;
        let to = |record: &Record| (record.node, record.peer) == (leader, peer) && is_sent(record);
        let Some((last, sent)) = self.records(0, usize::MAX).rfind(|(_, record)| to(record)) else { return };
        if film.moments().last().is_none_or(|end| end.time - sent.time <= film.patience()) {
            return;
        }
        let beats = |record: &Record| record.node == leader && record.what == What::Interval;
        let sends = |record: &Record| film.tape().of_step(record.step).any(|(_, sent)| is_sent(sent));
        let beat = self.records(last + 1, usize::MAX).find(|(_, record)| beats(record) && sends(record));
        if let Some((place, _)) = beat {
            let replies = |record: &Record| {
                (record.node, record.peer) == (leader, peer) && arrived(record.what).is_some()
            };
            let since_reply = self.records(0, last + 1).rev().take_while(|(_, record)| !replies(record));
            let after = match since_reply.filter(|(_, record)| to(record)).count() {
                0 | 1 => String::new(),
                count => format!(" after {count} unanswered messages"),
            };
            let text =
                format!("{leader} stops sending to {peer}{after}, but still sends heartbeats to others");
            self.accuse_at(place, "§5.3", text);
            self.losses(self.undelivered(leader.bit(), peer.bit(), place).into_iter().collect());
        }
    }

    /// Reports the crash of a node that is down at the end.
    fn stays_down(&mut self, node: NodeId) {
        let crash = |record: &Record| record.node == node && record.what == What::Crashed;
        let crash = self.records(0, usize::MAX).rfind(|(_, record)| crash(record));
        if let Some((place, _)) = crash.filter(|(place, _)| !self.is_recovery_crash(*place)) {
            self.tell_of(
                Priority::PERMANENT_CRASH,
                place,
                "",
                (Topic::Crash, format!("{node} crashes and never restarts")),
            );
        }
    }
}
