//! Shows who led a stalled cluster, and what ended each leader's term.

use crate::why::explainer::{Explainer, LineTopic};
use crate::why::facts::Fact::{Before, Deposed, Does, Nth};
use crate::why::facts::{Act, State, say};
use crate::why::priority::Priority;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use whitewater_check::observe::Role;
use whitewater_check::types::{NodeId, Term};
use whitewater_sim::trace::{Record, RecordKind};

/// With this many elections won, the problem is not that candidates lose.
const MIN_CHANGING_LEADERS: usize = 3;

/// Of the causes for which leaders stepped down, this many of the most frequent are shown.
const MAX_SHOWN_CAUSES: usize = 2;

const ELECTED: RecordKind = RecordKind::Became(Role::Leader);

impl Explainer<'_> {
    /// Shows the last election after trace position `since_pos`, and why leaders stepped down. If leaders keep
    /// changing, returns a bitmask of the nodes that depose them.
    pub(super) fn report_leaders(&mut self, since_pos: usize) -> Option<u64> {
        let since_text = self.describe_period_start(since_pos);
        let elections =
            Vec::from_iter(self.records(since_pos, usize::MAX).filter(|(_, record)| record.what == ELECTED));
        if let Some(&(pos, &Record { node, term, .. })) = elections.last() {
            let mut text = say!("{node} becomes leader of term {term}").stating(Does(Act::Record(ELECTED)));
            if elections.len() > 1 {
                let nth = Nth {
                    nodes: u64::MAX,
                    act: Act::Record(ELECTED),
                    since: since_pos,
                    count: elections.len(),
                };
                // Not every leader has just won an election: some resume their term after a restart.
                text = say!("{}, the {} to do so since {since_text}", text, nth);
            }
            self.add_line(Priority::LEADER_CHANGE, pos, "§5.2", (LineTopic::Election, text));
        }
        let mut causes = Vec::from_iter(self.step_downs(since_pos));
        causes.sort_by_key(|(_, step_downs)| Reverse(step_downs.len()));
        let mut deposers = 0;
        for (deposer, step_downs) in causes.into_iter().take(MAX_SHOWN_CAUSES) {
            self.add_step_down_cause_line(deposer, &step_downs, since_pos);
            deposers |= deposer.map_or(0, NodeId::bit);
        }
        (elections.len() >= MIN_CHANGING_LEADERS).then_some(deposers)
    }

    /// The trace position and the led term of each step-down after `since_pos`, by the node that began the leader's
    /// next term. The key is `None` for leaders that stepped down within their term.
    fn step_downs(&self, since_pos: usize) -> BTreeMap<Option<NodeId>, Vec<(usize, Term)>> {
        let (mut term_founders, mut led_terms) = (BTreeMap::new(), [None; NodeId::MAX]);
        let mut step_downs: BTreeMap<_, Vec<_>> = BTreeMap::new();
        let is_role_change =
            |record: &Record| matches!(record.what, RecordKind::Became(_) | RecordKind::Crashed);
        for (pos, record) in self.records(0, usize::MAX).filter(|(_, record)| is_role_change(record)) {
            let led_term = std::mem::replace(
                &mut led_terms[record.node.slot()],
                (record.what == ELECTED).then_some(record.term),
            );
            // A crash has a line of its own.
            if record.what == RecordKind::Crashed {
                continue;
            }
            let founder = *term_founders.entry(record.term).or_insert(record.node);
            if let Some(term) = led_term.filter(|_| pos >= since_pos) {
                step_downs
                    .entry((record.term > term).then_some(founder))
                    .or_default()
                    .push((pos, term.into()));
            }
        }
        step_downs
    }

    fn add_step_down_cause_line(
        &mut self,
        deposer: Option<NodeId>,
        step_downs: &[(usize, Term)],
        since_pos: usize,
    ) {
        let (&(pos, led_term), count) =
            (step_downs.last().expect("a cause has a step-down"), step_downs.len());
        let (Record { node, step, term, .. }, since_text) =
            (*self.record_at(pos), self.describe_period_start(since_pos));
        let Some((_, event)) = self.recording.trace().step_start(step) else { return };
        let trigger = if event.what == RecordKind::Interval {
            " on its timer".to_owned()
        } else {
            self.fields.format_trigger(event)
        };
        let text = say!("{node} stops leading term {}{trigger}", Before(State::Term(led_term)))
            .stating(Before(State::Role(Role::Leader)));
        let text = match deposer {
            Some(by) if count > 1 => say!(
                "{}; {by} began term {term}, and has deposed {} leaders in that way since {since_text}",
                text,
                Deposed { by, since: since_pos, count }
            ),
            Some(by) => {
                say!("{}; {by} began term {term}", text).stating(Deposed { by, since: since_pos, count })
            }
            None if count > 1 => {
                say!("{}; {count} leaders have stepped down without a higher term since {since_text}", text)
            }
            None => text,
        };
        self.add_line(Priority::LEADER_CHANGE, pos, "§5.1", (LineTopic::Election, text));
    }
}
