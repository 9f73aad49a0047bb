//! Computes the measures of clients, leaders and messages from a run's trace, slowly and straight from its definition in the manual.

use std::collections::BTreeMap;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Command, Nanos, NodeId};
use whitewater_scenario::plan::{ClientPacing, Plan};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{Record, RecordKind};
use whitewater_sim::verdict::Verdict;

struct Request {
    is_read: bool,
    /// Its first attempt after the first election.
    counts_from: Option<Nanos>,
    is_from_start_up: bool,
    answered_at: Option<Nanos>,
    /// When it was answered or abandoned, or the end of `run_for`.
    waits_until: Nanos,
}

/// The samples of each measure, by its name. A quorum must be possible until the first election.
pub(super) fn samples(
    plan: &Plan,
    verdict: &Verdict,
    threshold: Nanos,
    backs_off: bool,
) -> BTreeMap<&'static str, Vec<u64>> {
    let records = Vec::from_iter(
        verdict.trace.iter().copied().take_while(|record| record.what != RecordKind::Settling),
    );
    let requests = requests(plan, verdict, &records, backs_off);
    let waits = periods_of_waiting(&requests, plan.run_for, false);
    let outages = periods_of_waiting(&requests, plan.run_for, true);
    let lengths = Vec::from_iter(outages.iter().map(|(start, end)| end - start));
    let long_outages = Vec::from_iter(lengths.iter().copied().filter(|length| *length > threshold));
    let latency = |request: &Request| {
        let end_of_outage = || waits.iter().map(|(_, end)| *end).find(|end| *end >= request.waits_until);
        Some(request.answered_at.or_else(end_of_outage)? - request.counts_from?)
    };
    let answer_count =
        requests.iter().filter(|request| request.answered_at.is_some() && !request.is_from_start_up).count()
            as u64;
    let is_waiting_at_end = requests.iter().any(|request| request.waits_until == plan.run_for);
    let mut samples = Trace { plan, records: &records }.leadership_samples(is_waiting_at_end);
    let if_requested = |value| if requests.is_empty() { Vec::new() } else { vec![value] };
    let is_unanswered = |request: &&Request| {
        let is_abandoned = request.answered_at.is_none() && request.waits_until < plan.run_for;
        request
            .counts_from
            .is_some_and(|from| is_abandoned || request.waits_until - from > plan.clients[0].timeout)
    };
    let is_sent = |record: &&Record| {
        let event = record.event();
        matches!(
            event,
            TraceEvent::Sent { .. }
                | TraceEvent::Lost { .. }
                | TraceEvent::Cut { .. }
                | TraceEvent::Dropped { .. }
                | TraceEvent::Held { .. }
        )
    };
    let message_count = records.iter().filter(is_sent).count() as u64;
    let terms = records
        .iter()
        .filter(|record| matches!(record.what, RecordKind::Became(_)))
        .map(|record| u64::from(record.term));
    let mut highest_terms = vec![plan.stored.iter().map(|state| state.term).max().unwrap_or(0)];
    for term in terms {
        highest_terms.push(term.max(highest_terms[highest_terms.len() - 1]));
    }
    highest_terms.dedup();
    samples.extend([
        ("terms", vec![highest_terms.len() as u64 - 1]),
        ("unanswered_requests", if_requested(requests.iter().filter(is_unanswered).count() as u64)),
        ("messages_per_request", if_requested(message_count * 1_000 / requests.len().max(1) as u64)),
        ("longest_outage", if_requested(lengths.iter().copied().max().unwrap_or(0))),
        ("downtime", if_requested(long_outages.iter().sum())),
        ("unavailability", long_outages),
        ("commit_latency", requests.iter().filter_map(latency).collect()),
        ("throughput", vec![answer_count * 1_000_000_000 / (plan.run_for - first_election(&records))]),
    ]);
    samples
}

fn first_election(records: &[Record]) -> Nanos {
    records
        .iter()
        .find(|record| record.what == RecordKind::Became(Role::Leader))
        .expect("a leader is elected")
        .time
}

fn requests(plan: &Plan, verdict: &Verdict, records: &[Record], backs_off: bool) -> Vec<Request> {
    let start = first_election(records);
    let mut by_request = BTreeMap::<_, Vec<&Record>>::new();
    let is_of_client = |record: &&Record| {
        matches!(record.what, RecordKind::Asked | RecordKind::AskedAgain | RecordKind::Answered)
    };
    records
        .iter()
        .filter(is_of_client)
        .for_each(|record| by_request.entry((record.a, record.b)).or_default().push(record));
    let history = verdict.history.as_ref().expect("the run keeps its history");
    let to_request = |((client, serial), events): ((u32, u32), Vec<&Record>)| {
        let command = Command::new(client - 1, serial.into());
        let operation =
            history.operations().find(|operation| operation.command == command).expect("it was invoked");
        let last = events[events.len() - 1];
        let answered_at = (last.what == RecordKind::Answered).then_some(last.time);
        let timeout = plan.clients[0].timeout;
        // Without backoff, a client gives up only when an attempt times out.
        let give_up_at = (events[0].time + 10 * timeout).max(if backs_off { 0 } else { last.time + timeout });
        // A client that backs off keeps its only request.
        let may_give_up = !backs_off || !matches!(plan.clients[0].pace, ClientPacing::Think(_));
        let abandoned_at =
            (may_give_up && last.time < give_up_at && give_up_at < plan.run_for).then_some(give_up_at);
        let mut attempts =
            events.iter().filter(|record| record.what != RecordKind::Answered).map(|record| record.time);
        Request {
            is_read: operation.operation.is_read(),
            counts_from: attempts.find(|time| *time >= start),
            is_from_start_up: events[0].time < start,
            answered_at,
            waits_until: answered_at.or(abandoned_at).unwrap_or(plan.run_for),
        }
    };
    by_request.into_iter().map(to_request).collect()
}

/// Joins the moments at which some request waits, and cuts them wherever an answer shows that the cluster works.
fn periods_of_waiting(requests: &[Request], end: Nanos, skips_overtaken: bool) -> Vec<(Nanos, Nanos)> {
    let overtaken_at = Vec::from_iter(requests.iter().map(|request| {
        let overtaking = requests.iter().filter(|other| {
            skips_overtaken && other.counts_from > request.counts_from && (request.is_read || !other.is_read)
        });
        overtaking.filter_map(|other| other.answered_at).min().unwrap_or(end)
    }));
    let waiting_at = |time| {
        let is_waiting = move |(request, overtaken_at): &(&Request, &Nanos)| {
            request.counts_from.is_some_and(|from| from <= time)
                && time < request.waits_until.min(**overtaken_at)
        };
        requests.iter().zip(&overtaken_at).filter(is_waiting).map(|(request, _)| request)
    };
    let pending_at = |time| {
        requests.iter().filter(move |request| {
            request.counts_from.is_some_and(|from| from <= time) && time < request.waits_until
        })
    };
    // Giving up is no sign that the cluster works, so an overtaken request stands in for one abandoned in this outage.
    let awaits_write = |start, time| {
        let is_unserved = |(request, overtaken_at): (&Request, &Nanos)| {
            !request.is_read
                && request.counts_from.is_some_and(|from| from <= time)
                && request.waits_until > start
                && time < *overtaken_at
        };
        pending_at(time).any(|request| !request.is_read)
            && requests.iter().zip(&overtaken_at).any(is_unserved)
    };
    let is_cut = |start, time| {
        let mut answered = requests.iter().filter(|request| request.answered_at == Some(time));
        answered.any(|request| !request.is_read || !awaits_write(start, time))
    };
    let mut times = Vec::from_iter(
        requests.iter().flat_map(|request| [request.counts_from, Some(request.waits_until)]).flatten(),
    );
    times.push(end);
    times.sort_unstable();
    times.dedup();
    let mut outages: Vec<(Nanos, Nanos)> = Vec::new();
    for pair in times.windows(2).filter(|pair| pending_at(pair[0]).next().is_some()) {
        match outages.last_mut().filter(|(start, last_end)| *last_end == pair[0] && !is_cut(*start, pair[0]))
        {
            Some((_, last_end)) => *last_end = pair[1],
            None => outages.extend(waiting_at(pair[0]).next().map(|_| (pair[0], pair[1]))),
        }
    }
    outages
}

struct Trace<'a> {
    plan: &'a Plan,
    records: &'a [Record],
}

/// The records from one election up to the next, as positions.
#[derive(Clone, Copy)]
struct Reign {
    elected: usize,
    end: usize,
}

impl Trace<'_> {
    fn leadership_samples(&self, is_waiting_at_end: bool) -> BTreeMap<&'static str, Vec<u64>> {
        let wins = self.wins();
        let ends = wins.iter().copied().skip(1).chain([self.records.len()]);
        let reigns = Vec::from_iter(wins.iter().zip(ends).map(|(&elected, end)| Reign { elected, end }));
        let first_candidacy = self.election_start(0..wins[0]).expect("the first leader was a candidate");
        let (mut elections, mut losses) = (vec![self.records[wins[0]].time - first_candidacy], Vec::new());
        for &reign in &reigns {
            let (last_contact, stop) = self.last_contact_and_stop(reign);
            let since_contact =
                self.records.partition_point(|record| record.time < last_contact).max(reign.elected);
            let election_start = self.election_start(since_contact..reign.end);
            let is_missed = is_waiting_at_end || election_start.is_some();
            let is_silent =
                is_missed && self.plan.run_for - last_contact > self.plan.timing.election_timeout_max;
            if reign.end == self.records.len() && stop.is_none() && !is_silent {
                break;
            }
            let winner = self.records.get(reign.end);
            let own_candidacy = || {
                self.candidacies(reign.elected..reign.end)
                    .rfind(|(_, record)| Some(record.node) == winner.map(|winner| winner.node))
            };
            let start = election_start.or_else(|| own_candidacy().map(|(_, record)| record.time));
            elections
                .extend(start.map(|start| winner.map_or(self.plan.run_for, |winner| winner.time) - start));
            let lost_at = stop.filter(|stop| match stop.what {
                RecordKind::Became(_) if stop.term == self.records[reign.elected].term => false,
                RecordKind::Became(_) => stop.time - last_contact < self.plan.timing.election_timeout_min,
                _ => self.new_candidate(since_contact..reign.end).is_none_or(|time| time >= stop.time),
            });
            let handover = self.records[reign.elected..reign.end].iter().rfind(|record| {
                self.is_from_leader(record, reign) && matches!(record.what, RecordKind::Received(kind) if kind.standard_name() == "TimeoutNow")
            });
            let last_act = handover.map_or(last_contact, |record| record.time.max(last_contact));
            losses.push((lost_at.map_or(last_act, |stop| stop.time), reign.end));
        }
        let crash = |reign: &Reign| {
            let mut own_records = self.records[reign.elected + 1..reign.end]
                .iter()
                .filter(|record| record.node == self.records[reign.elected].node);
            let end = own_records
                .find(|record| matches!(record.what, RecordKind::Crashed | RecordKind::Became(_)))?;
            (end.what == RecordKind::Crashed).then_some((end.time, reign.end))
        };
        let crashes = Vec::from_iter(reigns.iter().filter_map(crash));
        BTreeMap::from([
            ("leader_changes", vec![wins.len() as u64 - 1]),
            ("election_time", elections),
            ("failover_time", self.times_until_known(&losses, &reigns, false)),
            ("replacement_time", self.times_until_known(&crashes, &reigns, true)),
        ])
    }

    /// The positions of the elections. One that late votes decide, while a later term has a leader, replaces no leader.
    fn wins(&self) -> Vec<usize> {
        let mut wins: Vec<usize> = Vec::new();
        for (position, record) in self.records.iter().enumerate() {
            let is_outdated = |latest: &usize| {
                let Record { node, term, .. } = self.records[*latest];
                record.term <= term && self.state(node, position) == (Role::Leader, term)
            };
            if record.what == RecordKind::Became(Role::Leader) && !wins.last().is_some_and(is_outdated) {
                wins.push(position);
            }
        }
        wins
    }

    fn candidacies(
        &self,
        range: std::ops::Range<usize>,
    ) -> impl DoubleEndedIterator<Item = (usize, &Record)> {
        range
            .map(|position| (position, &self.records[position]))
            .filter(|(_, record)| record.what == RecordKind::Became(Role::Candidate))
    }

    fn new_candidate(&self, range: std::ops::Range<usize>) -> Option<Nanos> {
        let mut candidacies = self.candidacies(range);
        candidacies
            .find(|&(position, record)| self.state(record.node, position).0 != Role::Candidate)
            .map(|(_, record)| record.time)
    }

    fn election_start(&self, range: std::ops::Range<usize>) -> Option<Nanos> {
        self.new_candidate(range.clone())
            .or_else(|| self.candidacies(range).next().map(|(_, record)| record.time))
    }

    /// A node's role and term before a position. A crash forgets both.
    fn state(&self, node: NodeId, position: usize) -> (Role, u32) {
        let changes = self.records[..position].iter().rev().filter(|record| record.node == node);
        let mut states = changes.filter_map(|record| match record.what {
            RecordKind::Became(role) => Some((role, record.term)),
            RecordKind::Crashed => Some((Role::Follower, 0)),
            _ => None,
        });
        states.next().unwrap_or((Role::Follower, 0))
    }

    fn is_message(record: &Record) -> bool {
        matches!(record.what, RecordKind::Received(kind) if !matches!(kind, Kind::RequestVote | Kind::RequestVoteReply))
            && record.cause > 0
    }

    fn is_from_leader(&self, record: &Record, reign: Reign) -> bool {
        let election = &self.records[reign.elected];
        Self::is_message(record) && record.peer == election.node && record.cause >= election.step
    }

    /// The leader's last round trip with a majority, and the first event after it that stopped the leader.
    fn last_contact_and_stop(&self, reign: Reign) -> (Nanos, Option<&Record>) {
        let election = &self.records[reign.elected];
        let own_records = || {
            (reign.elected + 1..reign.end).filter(|&position| self.records[position].node == election.node)
        };
        let ends_leadership =
            |record: &Record| matches!(record.what, RecordKind::Crashed | RecordKind::Became(_));
        let end =
            own_records().find(|&position| ends_leadership(&self.records[position])).unwrap_or(reign.end);
        let contact_with = |node: NodeId| {
            let (mut has_heard, mut contact) = (false, election.time);
            for (position, record) in self.records.iter().enumerate().take(end).skip(reign.elected) {
                has_heard |= record.node == node && self.is_from_leader(record, reign);
                let is_reply =
                    Self::is_message(record) && (record.peer, record.node) == (node, election.node);
                if is_reply && has_heard && self.state(node, position).1 == election.term {
                    (has_heard, contact) = (false, record.time);
                }
            }
            contact
        };
        let mut contacts = Vec::from_iter(
            (0..self.plan.nodes).map(NodeId).filter(|node| *node != election.node).map(contact_with),
        );
        contacts.sort_unstable_by(|a, b| b.cmp(a));
        let last_contact = contacts[usize::from(self.plan.nodes) / 2 - 1];
        let mut stops = own_records()
            .map(|position| &self.records[position])
            .filter(|record| record.time >= last_contact);
        (last_contact, stops.find(|record| ends_leadership(record) || record.what == RecordKind::Paused))
    }

    /// The time from each loss until one node, or every running node, has heard from a later leader.
    fn times_until_known(&self, losses: &[(Nanos, usize)], reigns: &[Reign], needs_all: bool) -> Vec<u64> {
        // A trace can have millions of records, and a node that never hears is looked up for each message.
        let starts_and_crashes = Vec::from_iter(
            (0..)
                .zip(self.records)
                .filter(|(_, record)| matches!(record.what, RecordKind::Started | RecordKind::Crashed)),
        );
        let is_running = |node, before: usize| {
            let latest = starts_and_crashes
                .iter()
                .rfind(|(position, record)| *position < before && record.node == node);
            latest.is_some_and(|(_, record)| record.what == RecordKind::Started)
        };
        let known_at = |&reign: &Reign| {
            let mut aware = self.records[reign.elected].node.bit();
            let mut messages = (reign.elected..reign.end)
                .filter(|&position| self.is_from_leader(&self.records[position], reign));
            messages.find(|&position| {
                aware |= self.records[position].node.bit();
                !needs_all
                    || (0..self.plan.nodes)
                        .map(NodeId)
                        .all(|node| aware & node.bit() != 0 || !is_running(node, position))
            })
        };
        let (mut times, mut covered_until) = (Vec::new(), 0);
        for &(lost_at, next_election) in losses {
            // A loss during a measurement is part of that measurement.
            if next_election > covered_until {
                let end = reigns.iter().filter(|reign| reign.elected >= next_election).find_map(known_at);
                times.push(end.map_or(self.plan.run_for, |position| self.records[position].time) - lost_at);
                covered_until = end.unwrap_or(usize::MAX);
            }
        }
        times
    }
}
