//! Chooses the lines of an explanation: the most important ones in order of time, then the faults that the nodes in
//! them met, if there is room. If nothing else is known, lists the steps that caused the step with the finding.

use crate::why::format::{asked, found, nodes};
use crate::why::slice::{Slice, Told, at};
use crate::why::{LONGEST, Line};
use whitewater_check::finding::Finding;
use whitewater_check::types::NodeId;
use whitewater_sim::decoded::{Partition, TraceEvent};
use whitewater_sim::text::names;
use whitewater_sim::trace::{DiskState, Record, Shape, What};

/// The largest number of lines about faults.
const MOST_FAULTS: usize = 5;

impl Slice<'_> {
    /// The lines of the explanation, in order of time.
    pub(super) fn chosen(mut self) -> Vec<Line> {
        self.told.sort_by_key(|told| (std::cmp::Reverse(told.weight), std::cmp::Reverse(told.place)));
        self.told.truncate(LONGEST);
        let room = (LONGEST - self.told.len()).min(MOST_FAULTS);
        let faults = self.faults(room);
        self.told.extend(faults);
        self.told.sort_by_key(|told| (told.place, std::cmp::Reverse(told.depth)));
        self.told.into_iter().map(|told| told.line).collect()
    }

    /// The last faults that the nodes in the explanation met between its first and its last line.
    fn faults(&self, room: usize) -> Vec<Told> {
        let places = || self.told.iter().map(|told| told.place);
        let (Some(first), Some(last)) = (places().min(), places().max()) else { return Vec::new() };
        let concerned = self.told.iter().fold(0, |set, told| set | told.line.at.node.bit());
        let said = |record: &Record| {
            let about = if record.what == What::Started { " starts with " } else { " crashes" };
            let same = |told: &Told| told.line.at == at(record) && told.line.text.contains(about);
            self.told.iter().any(same)
        };
        let told = |place: usize| self.told.iter().any(|told| told.place == place);
        let faults = self.records(first, last).rev();
        let faults = faults.filter(|(place, record)| !said(record) && !told(*place));
        let faults = faults.filter_map(|(place, record)| {
            let text = fault(record, concerned)?;
            Some(Told {
                line: Line { at: at(record), text, section: "".into(), broken: false },
                place,
                weight: 0,
                depth: 0,
            })
        });
        faults.take(room).collect()
    }

    /// Adds the last crash of the node before the finding, if there was one.
    pub(super) fn before_crash(&mut self, finding: &Finding) {
        let until = self.film.noted(self.film.end_of(finding.at.step, finding.at.node));
        let node = finding.at.node;
        let crash =
            self.records(0, until).rfind(|(_, record)| record.node == node && record.what == What::Crashed);
        if let Some((place, record)) = crash
            && let TraceEvent::Crashed { lost, .. } = record.event()
        {
            let text = format!("{node} crashes, and {lost} of its writes are lost");
            self.tell_of(80, place, "", text);
        }
    }

    /// Adds the steps that led to a step. Each is the cause of the next.
    #[expect(clippy::wildcard_enum_match_arm, reason = "only these records begin a step")]
    pub(super) fn steps_to(&mut self, step: u32) {
        let film = self.film;
        for (weight, (place, record)) in (60..100).rev().step_by(4).zip(film.tape().causes(step)) {
            let text = match record.what {
                What::Received(kind) => {
                    let gets =
                        || format!("gets {} of term {} from {}", kind.name(), record.term, record.peer);
                    format!("{} {}", record.node, asked(record).unwrap_or_else(gets))
                }
                What::Started => {
                    format!("{} starts in term {} with {}", record.node, record.term, found(record))
                }
                What::ElectionTimeout => format!("{}'s election timer runs out", record.node),
                What::Requested => {
                    let Some(request) = record.event().request() else { return };
                    format!("a client asks {} for {request}", record.node)
                }
                What::Failed => format!("a write or sync of {} fails", record.node),
                _ => return,
            };
            self.tell_of(weight, place, "", text);
        }
    }
}

/// Describes a fault, if it concerns one of these nodes or the whole cluster.
#[expect(clippy::wildcard_enum_match_arm, reason = "only these records are about faults")]
fn fault(record: &Record, concerned: u64) -> Option<String> {
    let node = record.node;
    let is = |node: NodeId| concerned & node.bit() != 0;
    let text = match record.event() {
        TraceEvent::Crashed { survived: survived @ 1.., lost: lost @ 1.. } if is(node) => {
            format!("{node} crashes; {survived} of its writes that were not synced survive, {lost} are lost")
        }
        TraceEvent::Crashed { .. } if is(node) => format!("{node} crashes"),
        TraceEvent::Started { term, .. } if is(node) && record.time > 0 => {
            format!("{node} starts again, in term {term} and with {}", found(record))
        }
        TraceEvent::Halted if is(node) => format!("{node} gives up and stops"),
        TraceEvent::Paused if is(node) => format!("{node} is paused"),
        TraceEvent::Disk { state } if is(node) => format!("the disk of {node} {}", disk(state)?),
        TraceEvent::Partitioned { partition } => cut(partition),
        _ => return None,
    };
    Some(text)
}

fn disk(state: DiskState) -> Option<&'static str> {
    match state {
        DiskState::Works => None,
        DiskState::Stalled => Some("is stalled"),
        DiskState::Failing => Some("fails"),
        DiskState::Full => Some("is full"),
        DiskState::Damaged => Some("is damaged"),
        DiskState::Wiped => Some("is emptied"),
    }
}

fn cut(partition: Partition) -> String {
    let set = partition.nodes;
    match partition.shape {
        Shape::Isolated => format!("{} cut off", is_or_are(set)),
        Shape::Deaf => format!("from now on no message reaches {}", nodes(set)),
        Shape::Mute => format!("from now on no message from {} arrives", nodes(set)),
        Shape::Groups => {
            let groups: Vec<String> = partition.groups().into_iter().map(names).collect();
            format!("the cluster is split into {}", groups.join(" | "))
        }
        Shape::Bridge => format!("two halves of the cluster meet only at {}", nodes(set)),
        Shape::Ring => "every node reaches its neighbours only".to_owned(),
    }
}

fn is_or_are(set: u64) -> String {
    format!("{} {}", nodes(set), if set.count_ones() == 1 { "is" } else { "are" })
}
