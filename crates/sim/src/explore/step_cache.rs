//! What nodes are known to do: the steps that were tried, by the state of the node and what it handles.

use crate::explore::model;
use crate::explore::state::{Flying, State};
use crate::explore::trial::{Step, Trial};
use crate::explore::{Bounds, Choice, Grain, Happens, LAST_EFFECT, Table};
use crate::replica::{System, Unsupported};
use crate::world::systems::{Systems, unforceable};
use std::rc::Rc;
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{MEMBERS, Plan};

/// How many steps are remembered that do something, at about 300 bytes each. Of the others there may be three times as many,
/// at 20 bytes each.
const MOST: usize = 1 << 20;

/// The place of steps that do nothing.
const NOWHERE: u32 = u32::MAX;

/// The steps that are known, and a cluster to try others.
pub(super) struct Known<S: System> {
    pub trial: Trial<S>,
    /// The nodes that are alike but for their names, as a set.
    alike: u64,
    /// Whether messages stay on their way when they arrive.
    keeps: bool,
    steps: Vec<Step>,
    /// The place of each step in `steps`.
    places: Table<u32>,
    /// For each event of a node, after how many effects a crash makes a difference.
    crashes: Table<Rc<[u8]>>,
}

impl<S: System> Known<S> {
    pub(super) fn new(plan: Plan, bounds: Bounds, waived: Vec<Property>) -> Result<Self, Unsupported> {
        let systems = Systems::<S>::configure(&plan)?;
        (0..plan.nodes).try_for_each(|node| systems.of(NodeId(node)).explorable())?;
        if !systems.can_force_timeouts() {
            return Err(unforceable(&plan, "`explore`"));
        }
        let founders = plan.system.options.get(MEMBERS);
        let has_outsiders = founders.is_some_and(|count| (1..u64::from(plan.nodes)).contains(count));
        let are_alike = plan.stored.is_empty() && !has_outsiders && systems.treat_nodes_alike();
        let trial = Trial::new(plan, bounds.copies.is_none(), waived)?;
        let (keeps, are_alike) = (trial.keeps, are_alike && trial.envelopes().is_empty());
        Ok(Self {
            trial,
            alike: if are_alike { u64::MAX } else { 0 },
            keeps,
            steps: Vec::new(),
            places: Table::default(),
            crashes: Table::default(),
        })
    }

    /// The state in which all nodes have just started.
    pub(super) fn first(&self, left: Bounds) -> State {
        State { alike: self.alike, ..self.trial.state(left) }
    }

    /// Returns true if a message that changes nothing can arrive without being noticed.
    pub(super) fn keeps_messages(&self) -> bool {
        self.keeps
    }

    /// What a choice does to the node that acts. `way` leads to `state`. `None` if it changes nothing but that a message has
    /// arrived. That is most common, and needs no look at the step.
    #[inline]
    fn step(&mut self, state: &State, way: &[Choice], choice: Choice) -> Option<&Step> {
        let key = state.key(choice);
        let place = self.places.get(&key).copied();
        let place = place.unwrap_or_else(|| self.try_out(key, state, way, choice));
        self.steps.get(place as usize)
    }

    /// Finds out what a choice does. Returns the place of the step, or [`NOWHERE`] if it does nothing.
    #[cold]
    fn try_out(&mut self, key: u64, state: &State, way: &[Choice], choice: Choice) -> u32 {
        if self.steps.len() >= MOST || self.places.len() >= 4 * MOST {
            self.steps.clear();
            self.places.clear();
            self.crashes.clear();
        }
        self.trial.repeat(way);
        self.trial.expect_state(state);
        let Some(step) = self.trial.step(choice) else { return NOWHERE };
        let is_idle = step.node == state.nodes[state.actor(choice.happens).slot()]
            && step.shared == state.shared
            && step.sent.is_empty()
            && !passes_time(choice, &step);
        let place = if is_idle { NOWHERE } else { self.steps.len() as u32 };
        if place != NOWHERE {
            self.steps.push(step);
        }
        self.places.insert(key, place);
        place
    }

    /// Makes a choice, and adds what happens to `way`. Returns true if anything has changed but that a message has arrived:
    /// every message may also arrive never.
    pub(super) fn follow(
        &mut self,
        state: &mut State,
        way: &mut Vec<Choice>,
        choice: Choice,
        grain: Grain,
    ) -> bool {
        let old = state.flying.len();
        let actor = state.actor(choice.happens);
        let changes = self.make(state, way, choice);
        if changes && grain == Grain::Changes {
            self.let_answer(state, way, |number, flying: &Flying| number >= old || flying.to == actor);
        }
        changes
    }

    /// Returns true if a choice changes nothing but that a message has arrived.
    pub(super) fn is_idle(&mut self, state: &State, way: &[Choice], choice: Choice) -> bool {
        self.step(state, way, choice).is_none()
    }

    fn make(&mut self, state: &mut State, way: &mut Vec<Choice>, choice: Choice) -> bool {
        let keeps = self.keeps;
        let Some(step) = self.step(state, way, choice) else { return false };
        way.push(choice);
        let actor = state.actor(choice.happens);
        state.alike &= !actor.bit();
        let node = actor.slot();
        let mut changes =
            state.nodes[node] != step.node || state.shared != step.shared || passes_time(choice, step);
        (state.nodes[node], state.shared) = (step.node, step.shared);
        state.left.take(choice);
        if let Happens::Arrives(number) = choice.happens
            && !keeps
        {
            state.flying.remove(usize::from(number));
        }
        for flying in &step.sent {
            if !keeps || !state.has(flying) {
                state.flying.push(*flying);
                changes = true;
            }
        }
        state.learn(&step.facts) || changes
    }

    /// Lets those messages arrive that change no node and are answered. More messages on their way only make more possible.
    /// `may` says which messages have to be looked at.
    fn let_answer(&mut self, state: &mut State, way: &mut Vec<Choice>, may: impl Fn(usize, &Flying) -> bool) {
        let mut number = 0;
        while let Some(flying) = state.flying.get(number).copied().filter(|_| number <= usize::from(u8::MAX))
        {
            let node = state.nodes[flying.to.slot()];
            let choice = Choice { happens: Happens::Arrives(number as u8), crash_after: 0 };
            if node.is_up
                && may(number, &flying)
                && let Some(step) = self.step(state, way, choice)
            {
                let says_more = || step.sent.iter().any(|sent| !state.has(sent));
                let is_unchanged = step.node == node && step.shared == state.shared;
                if is_unchanged && says_more() && step.facts.iter().all(|fact| state.knows(*fact)) {
                    self.make(state, way, choice);
                }
            }
            number += 1;
        }
    }

    /// Calls `each` with an event, and with the same event and a crash of the node at every point in it that makes a
    /// difference.
    pub(super) fn with_crashes(
        &mut self,
        state: &State,
        way: &mut Vec<Choice>,
        happens: Happens,
        mut each: impl FnMut(&mut Self, &mut Vec<Choice>, Choice),
    ) {
        each(self, way, Choice { happens, crash_after: 0 });
        if !state.may_crash_in(happens) {
            return;
        }
        let key = state.key(Choice { happens, crash_after: 0 });
        let points = self.crashes.get(&key).cloned().unwrap_or_else(|| {
            let points: Rc<[u8]> = self.crash_points(state, way, happens).into();
            self.crashes.insert(key, Rc::clone(&points));
            points
        });
        points.iter().for_each(|&crash_after| each(self, way, Choice { happens, crash_after }));
    }

    /// After how many effects of a step a crash leaves something that no other crash leaves. If two leave the same disk, the
    /// one that comes after more messages counts, because messages may also arrive never.
    fn crash_points(&mut self, state: &State, way: &[Choice], happens: Happens) -> Vec<u8> {
        let actor = state.actor(happens);
        let mut step = |happens, crash_after| self.step(state, way, Choice { happens, crash_after }).cloned();
        let (Some(idle), Some(last)) = (step(Happens::Crash(actor), 0), step(happens, LAST_EFFECT)) else {
            return Vec::new();
        };
        let covers = |one: &Step, other: &Step| {
            one.node == other.node
                && one.shared == other.shared
                && one.sent.starts_with(&other.sent)
                && other.facts.iter().all(|fact| one.facts.contains(fact))
        };
        // A crash before the event covers nothing if the event lets time pass.
        let is_timed = passes_time(Choice { happens, crash_after: 0 }, &last);
        let (mut points, mut steps) = (Vec::new(), if is_timed { Vec::new() } else { vec![idle] });
        for crash_after in [LAST_EFFECT].into_iter().chain(1..LAST_EFFECT) {
            let Some(step) = step(happens, crash_after) else { return points };
            let is_last = crash_after != LAST_EFFECT && step == last;
            if !steps.iter().any(|other| covers(other, &step)) {
                points.push(crash_after);
                steps.push(step);
            }
            if is_last {
                return points;
            }
        }
        self.trial.refuse(format!(
            "a step has {LAST_EFFECT} or more effects, too many to crash after each; use shorter logs, or \
             --crashes 0"
        ));
        points
    }

    /// Judges a state in a real cluster, which goes the way there.
    pub(super) fn judge(&mut self, state: &State, way: &[Choice]) -> Result<Option<Finding>, Unsupported> {
        self.trial.repeat(way);
        self.trial.expect_state(state);
        self.trial.audit();
        self.trial.check().map(|()| self.trial.violated().cloned())
    }
}

/// Returns true if a choice advances the clocks of a system that reads them.
fn passes_time(choice: Choice, step: &Step) -> bool {
    step.shared.reads_clock && model::time_before(choice.happens).is_some()
}
