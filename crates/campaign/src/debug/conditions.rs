//! Breakpoints on conditions that a [`Trap`] cannot represent, and input that can set them.

use crate::debug::breakpoints::{Trap, condition};
use crate::debug::command::{Command, Verb};
use crate::debug::recording::rising_edges;
use crate::debug::{Answer, ConditionBreak, Debugger};
use whitewater_scenario::predicate::{Condition, Mistake};

/// Anything that the user can type. The extensible successor of [`Command`].
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Input {
    /// A command.
    Command(Command),
    /// Stop whenever this condition becomes true.
    BreakWhen(Condition),
}

impl From<Command> for Input {
    fn from(command: Command) -> Self {
        Self::Command(command)
    }
}

impl Input {
    /// Parses a line for a cluster with `nodes` nodes. Returns `None` if the line is empty.
    ///
    /// # Errors
    ///
    /// Returns an error if the line is not a command.
    pub fn parse(line: &str, nodes: u8) -> Result<Option<Self>, Mistake> {
        match line.trim_start().split_once(char::is_whitespace) {
            Some((verb, rest)) if Verb::named(verb) == Verb::named("break") => {
                let text = rest.trim_start();
                let placed = |error: Mistake| Mistake { at: line.len() - text.len() + error.at, ..error };
                Self::breakpoint(text, nodes).map(Some).map_err(placed)
            }
            _ => Ok(Command::parse(line, nodes)?.map(Self::Command)),
        }
    }

    /// Parses the argument of `break`.
    ///
    /// # Errors
    ///
    /// Returns an error if the text is neither a condition nor a value that changes.
    pub fn breakpoint(text: &str, nodes: u8) -> Result<Self, Mistake> {
        match condition(text, nodes) {
            Ok(condition) if condition.as_predicate().is_none() => Ok(Self::BreakWhen(condition)),
            _ => Ok(Command::Break(Trap::parse(text, nodes)?).into()),
        }
    }
}

impl Debugger {
    /// Like [`Debugger::obey`]. Answers omit the [`Debugger::condition_breaks`].
    pub fn execute(&mut self, input: &Input) -> Answer {
        match input {
            Input::Command(command) => self.obey(command),
            Input::BreakWhen(condition) => {
                self.break_when(condition).map_or_else(Answer::Cannot, |()| Answer::Breaks(Vec::new()))
            }
        }
    }

    /// The breakpoints set by [`Input::BreakWhen`]. They share one sequence of numbers with the others.
    #[must_use]
    pub fn condition_breaks(&self) -> &[ConditionBreak] {
        &self.condition_breaks
    }

    fn break_when(&mut self, condition: &Condition) -> Result<(), String> {
        let is_unknown = |id: &&str| self.plan.actions().all(|entry| entry.id() != Some(*id));
        if let Some(id) = condition.ids().into_iter().find(is_unknown) {
            return Err(format!("no timeline entry has the ID `{id}`"));
        }
        if self.condition_breaks.iter().all(|one| one.condition != *condition) {
            let moments = self.moments_of(condition.clone())?;
            self.numbered += 1;
            let (number, condition) = (self.numbered, condition.clone());
            self.condition_breaks.push(ConditionBreak { number, condition, moments });
        }
        Ok(())
    }

    /// Finds the moments of all conditions again, after a change to the run.
    pub(super) fn refresh_condition_breaks(&mut self) -> Result<(), String> {
        for place in 0..self.condition_breaks.len() {
            let condition = self.condition_breaks[place].condition.clone();
            self.condition_breaks[place].moments = self.moments_of(condition)?;
        }
        Ok(())
    }

    fn moments_of(&mut self, condition: Condition) -> Result<Vec<usize>, String> {
        let scenes = rising_edges(self.runner.as_mut(), self.plan.clone(), self.stop_early, condition)
            .map_err(|refusal| refusal.to_string())?;
        Ok(scenes.into_iter().map(|scene| self.recording.first(|moment| moment.scene >= scene)).collect())
    }
}
