//! Breakpoints on conditions that a [`Breakpoint`] cannot represent, and input that can set them.

use crate::debug::breakpoints::{Breakpoint, parse_condition};
use crate::debug::command::{Command, CommandSpec};
use crate::debug::recording::rising_edges;
use crate::debug::{ConditionBreak, Debugger, Response};
use whitewater_scenario::predicate::{Condition, SyntaxError};

/// A line of debugger input. Unlike [`Command`], this enum can gain variants.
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
    pub fn parse(line: &str, nodes: u8) -> Result<Option<Self>, SyntaxError> {
        match line.trim_start().split_once(char::is_whitespace) {
            Some((name, rest)) if CommandSpec::find(name) == CommandSpec::find("break") => {
                let text = rest.trim_start();
                let adjust_offset =
                    |error: SyntaxError| SyntaxError { at: line.len() - text.len() + error.at, ..error };
                Self::breakpoint(text, nodes).map(Some).map_err(adjust_offset)
            }
            _ => Ok(Command::parse(line, nodes)?.map(Self::Command)),
        }
    }

    /// Parses the argument of `break`.
    ///
    /// # Errors
    ///
    /// Returns an error if the text is neither a condition nor of the form `VALUE changes`.
    pub fn breakpoint(text: &str, nodes: u8) -> Result<Self, SyntaxError> {
        match parse_condition(text, nodes) {
            Ok(condition) if condition.as_predicate().is_none() => Ok(Self::BreakWhen(condition)),
            _ => Ok(Command::Break(Breakpoint::parse(text, nodes)?).into()),
        }
    }
}

impl Debugger {
    /// Like [`Debugger::dispatch`], for any input. The response does not list the
    /// [`Debugger::condition_breaks`].
    pub fn execute(&mut self, input: &Input) -> Response {
        match input {
            Input::Command(command) => self.dispatch(command),
            Input::BreakWhen(condition) => self
                .add_condition_break(condition)
                .map_or_else(Response::Cannot, |()| Response::Breaks(Vec::new())),
        }
    }

    /// The breakpoints set by [`Input::BreakWhen`]. They share one sequence of numbers with the others.
    #[must_use]
    pub fn condition_breaks(&self) -> &[ConditionBreak] {
        &self.condition_breaks
    }

    fn add_condition_break(&mut self, condition: &Condition) -> Result<(), String> {
        let is_unknown = |id: &&str| self.plan.actions().all(|entry| entry.id() != Some(*id));
        if let Some(id) = condition.ids().into_iter().find(is_unknown) {
            return Err(format!("no timeline entry has the ID `{id}`"));
        }
        if self.condition_breaks.iter().all(|breakpoint| breakpoint.condition != *condition) {
            let hit_stops = self.stops_where_true(condition.clone())?;
            self.last_breakpoint_number += 1;
            let (number, condition) = (self.last_breakpoint_number, condition.clone());
            self.condition_breaks.push(ConditionBreak { number, condition, moments: hit_stops });
        }
        Ok(())
    }

    /// Recomputes the hits of all conditional breakpoints after the run was edited.
    pub(super) fn refresh_condition_breaks(&mut self) -> Result<(), String> {
        for i in 0..self.condition_breaks.len() {
            let condition = self.condition_breaks[i].condition.clone();
            self.condition_breaks[i].moments = self.stops_where_true(condition)?;
        }
        Ok(())
    }

    fn stops_where_true(&mut self, condition: Condition) -> Result<Vec<usize>, String> {
        let state_numbers = rising_edges(self.runner.as_mut(), self.plan.clone(), self.stop_early, condition)
            .map_err(|error| error.to_string())?;
        Ok(state_numbers
            .into_iter()
            .map(|state_number| self.stop_index.first_stop_where(|stop| stop.state_number >= state_number))
            .collect())
    }
}
