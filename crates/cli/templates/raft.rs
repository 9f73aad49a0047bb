//! A minimal Raft so that the crate works out of the box. Replace it with your own.
//!
//! It does no I/O. Each call updates in-memory state, and `Ready` tells the caller what to persist and then
//! send. Snapshots, membership changes and PreVote are not implemented.

#[derive(Clone, Copy, Debug)]
pub struct Entry {
    pub term: u64,
    /// The client command, or `None` for a new leader's no-op.
    pub payload: Option<u64>,
}

#[derive(Clone, Debug)]
pub enum Message {
    RequestVote {
        term: u64,
        last: Position,
    },
    Vote {
        term: u64,
        granted: bool,
    },
    Append {
        term: u64,
        previous: Position,
        entries: Vec<Entry>,
        commit_index: u64,
    },
    /// `index` is the follower's matchIndex if `accepted`, and otherwise the nextIndex to try.
    Appended {
        term: u64,
        accepted: bool,
        index: u64,
    },
}

/// A log position, ordered by term and then index, as in the up-to-date check (§5.4.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    pub term: u64,
    pub index: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Follower,
    Candidate,
    Leader,
}

/// Work for the caller to do after each call, in field order.
#[derive(Debug, Default)]
pub struct Ready {
    /// Persist the term and vote.
    pub save_vote: bool,
    /// Persist the log starting at this index.
    pub save_log_from: Option<u64>,
    /// Send these `(recipient, message)` pairs once the writes above are durable.
    pub messages: Vec<(u8, Message)>,
    /// Reset the heartbeat timer on a leader, or the election timer on any other node.
    pub restart_timer: bool,
}

#[derive(Debug)]
pub struct Raft {
    id: u8,
    pub term: u64,
    pub vote: Option<u8>,
    pub log: Vec<Entry>,
    pub role: Role,
    pub leader: Option<u8>,
    pub commit_index: u64,
    /// Which nodes have voted for this candidate.
    votes: Vec<bool>,
    /// `(matchIndex, nextIndex)` for each node.
    progress: Vec<(u64, u64)>,
    ready: Ready,
}

impl Raft {
    /// Starts a node from its persisted state.
    pub fn new(id: u8, nodes: u8, term: u64, vote: Option<u8>, log: Vec<Entry>) -> Self {
        let votes = vec![false; nodes.into()];
        let progress = vec![(0, 1); nodes.into()];
        let ready = Ready { restart_timer: true, ..Ready::default() };
        let role = Role::Follower;
        Self { id, term, vote, log, role, leader: None, commit_index: 0, votes, progress, ready }
    }

    pub fn ready(&mut self) -> Ready {
        std::mem::take(&mut self.ready)
    }

    pub fn election_timeout(&mut self) {
        if self.role == Role::Leader {
            return;
        }
        self.enter(self.term + 1, Role::Candidate);
        self.vote = Some(self.id);
        self.votes.fill(false);
        self.votes[usize::from(self.id)] = true;
        self.ready.restart_timer = true;
        let request = Message::RequestVote { term: self.term, last: self.last() };
        self.peers().for_each(|peer| self.ready.messages.push((peer, request.clone())));
        self.count_votes();
    }

    pub fn heartbeat(&mut self) {
        if self.role == Role::Leader {
            self.ready.restart_timer = true;
            self.peers().for_each(|peer| self.replicate(peer));
        }
    }

    /// Proposes a client command. Returns false if this node is not the leader.
    pub fn propose(&mut self, payload: u64) -> bool {
        if self.role == Role::Leader {
            self.append(Some(payload));
        }
        self.role == Role::Leader
    }

    pub fn receive(&mut self, from: u8, message: &Message) {
        let (Message::RequestVote { term, .. }
        | Message::Vote { term, .. }
        | Message::Append { term, .. }
        | Message::Appended { term, .. }) = *message;
        if term > self.term {
            // A leader has no election timer, so one that steps down needs it again.
            self.ready.restart_timer |= self.role == Role::Leader;
            self.enter(term, Role::Follower);
        }
        let current = term == self.term;
        match message {
            Message::RequestVote { last, .. } => {
                let granted = current && self.vote.is_none_or(|vote| vote == from) && *last >= self.last();
                if granted {
                    self.vote = Some(from);
                    (self.ready.save_vote, self.ready.restart_timer) = (true, true);
                }
                self.ready.messages.push((from, Message::Vote { term: self.term, granted }));
            }
            Message::Vote { granted, .. } if current && self.role == Role::Candidate => {
                self.votes[usize::from(from)] |= granted;
                self.count_votes();
            }
            Message::Append { previous, entries, commit_index, .. } => {
                let taken = match current {
                    true => self.follow(from, *previous, entries, *commit_index),
                    false => Err(0),
                };
                let (Ok(index) | Err(index), accepted) = (taken, taken.is_ok());
                self.ready.messages.push((from, Message::Appended { term: self.term, accepted, index }));
            }
            Message::Appended { accepted, index, .. } if current && self.role == Role::Leader => {
                let (matched, next) = &mut self.progress[usize::from(from)];
                if *accepted {
                    *matched = (*matched).max(*index);
                    *next = (*next).max(*matched + 1);
                    self.commit();
                } else if (*index).max(*matched + 1) < *next {
                    // Retrying on a rejection that says nothing new would multiply each duplicated message.
                    *next = (*index).max(*matched + 1);
                    self.replicate(from);
                }
            }
            Message::Vote { .. } | Message::Appended { .. } => {}
        }
    }

    /// Handles AppendEntries. Returns the matchIndex on success, or the nextIndex to try.
    fn follow(&mut self, leader: u8, previous: Position, entries: &[Entry], commit: u64) -> Result<u64, u64> {
        (self.role, self.leader, self.ready.restart_timer) = (Role::Follower, Some(leader), true);
        if self.term_at(previous.index) != Some(previous.term) {
            return Err(previous.index.min(self.last().index + 1));
        }
        for (index, entry) in (previous.index + 1..).zip(entries) {
            if self.term_at(index) != Some(entry.term) {
                self.log.truncate(index as usize - 1);
                self.log.push(*entry);
                let from = self.ready.save_log_from.get_or_insert(index);
                *from = index.min(*from);
            }
        }
        let matched = previous.index + entries.len() as u64;
        self.commit_index = self.commit_index.max(commit.min(matched));
        Ok(matched)
    }

    fn enter(&mut self, term: u64, role: Role) {
        (self.term, self.vote, self.role, self.leader) = (term, None, role, None);
        self.ready.save_vote = true;
    }

    fn count_votes(&mut self) {
        if self.votes.iter().filter(|vote| **vote).count() > self.votes.len() / 2 {
            (self.role, self.leader, self.ready.restart_timer) = (Role::Leader, Some(self.id), true);
            let next = self.last().index + 1;
            self.progress.fill((0, next));
            self.append(None);
        }
    }

    /// Appends an entry to the leader's log and replicates it.
    fn append(&mut self, payload: Option<u64>) {
        self.log.push(Entry { term: self.term, payload });
        self.ready.save_log_from.get_or_insert(self.last().index);
        self.peers().for_each(|peer| self.replicate(peer));
        self.commit();
    }

    /// Sends `peer` all entries starting at its nextIndex.
    fn replicate(&mut self, peer: u8) {
        let (_, next) = self.progress[usize::from(peer)];
        let previous = Position { index: next - 1, term: self.term_at(next - 1).unwrap_or(0) };
        let entries = self.log[next as usize - 1..].to_vec();
        let (term, commit_index) = (self.term, self.commit_index);
        self.ready.messages.push((peer, Message::Append { term, previous, entries, commit_index }));
    }

    /// Commits the highest entry stored on a majority, if it is from the current term (§5.4.2).
    fn commit(&mut self) {
        self.progress[usize::from(self.id)].0 = self.last().index;
        let mut matched: Vec<u64> = self.progress.iter().map(|(matched, _)| *matched).collect();
        matched.sort_unstable();
        let index = matched[(matched.len() - 1) / 2];
        if self.term_at(index) == Some(self.term) {
            self.commit_index = self.commit_index.max(index);
        }
    }

    fn peers(&self) -> impl Iterator<Item = u8> + use<> {
        let id = self.id;
        (0..self.votes.len() as u8).filter(move |peer| *peer != id)
    }

    fn last(&self) -> Position {
        Position { term: self.log.last().map_or(0, |entry| entry.term), index: self.log.len() as u64 }
    }

    /// The term of entry `index`. Indexes start at 1; index 0 has term 0.
    fn term_at(&self, index: u64) -> Option<u64> {
        if index == 0 { Some(0) } else { self.log.get(index as usize - 1).map(|entry| entry.term) }
    }
}
