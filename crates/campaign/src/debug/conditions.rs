//! Conditional breakpoints, for conditions too general for a [`Breakpoint`], and the debugger input
//! that sets them.

use crate::debug::breakpoints::{Breakpoint, parse_condition};
use crate::debug::command::{Command, CommandSpec};
use crate::debug::recording::states_where_condition_becomes_true;
use crate::debug::{ConditionBreak, Debugger, Response};
use whitewater_scenario::internal::{deadline_of, names_in, node_names_of};
use whitewater_scenario::predicate::{Condition, SyntaxError};

/// A parsed line of debugger input. This enum wraps [`Command`] and is non-exhaustive, so it can gain
/// variants without breaking callers.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Input {
    /// An ordinary debugger command.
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
    /// Parses a line for a cluster with `node_count` nodes. Returns `None` if the line is empty.
    ///
    /// # Errors
    ///
    /// Returns an error if the line is not a command.
    pub fn parse(line: &str, node_count: u8) -> Result<Option<Self>, SyntaxError> {
        match line.trim_start().split_once(char::is_whitespace) {
            Some((name, argument)) if CommandSpec::find(name) == CommandSpec::find("break") => {
                let text = argument.trim_start();
                let adjust_offset =
                    |error: SyntaxError| SyntaxError { at: line.len() - text.len() + error.at, ..error };
                Self::breakpoint(text, node_count).map(Some).map_err(adjust_offset)
            }
            _ => Ok(Command::parse(line, node_count)?.map(Self::Command)),
        }
    }

    /// Parses the argument of `break`.
    ///
    /// # Errors
    ///
    /// Returns an error if the text is neither a condition nor of the form `VALUE changes`.
    pub fn breakpoint(text: &str, node_count: u8) -> Result<Self, SyntaxError> {
        match parse_condition(text, node_count) {
            Ok(condition) if condition.as_predicate().is_none() => Ok(Self::BreakWhen(condition)),
            _ => Ok(Command::Break(Breakpoint::parse(text, node_count)?).into()),
        }
    }
}

impl Debugger {
    /// Executes a command, as [`Debugger::dispatch`] does, or sets a conditional breakpoint. The response
    /// never lists conditional breakpoints; get those from [`Debugger::condition_breaks`].
    pub fn execute(&mut self, input: &Input) -> Response {
        match input {
            Input::Command(command) => self.dispatch(command),
            Input::BreakWhen(condition) => self
                .add_conditional_breakpoint(condition)
                .map_or_else(Response::Cannot, |()| Response::Breaks(Vec::new())),
        }
    }

    /// The conditional breakpoints set by [`Input::BreakWhen`]. Conditional and ordinary breakpoints are
    /// numbered in a single sequence.
    #[must_use]
    pub fn condition_breaks(&self) -> &[ConditionBreak] {
        &self.conditional_breakpoints
    }

    fn add_conditional_breakpoint(&mut self, condition: &Condition) -> Result<(), String> {
        let is_unknown_id =
            |id: &&str| self.plan.actions().all(|timeline_entry| timeline_entry.id() != Some(*id));
        if let Some(id) = condition.timeline_entry_ids().into_iter().find(is_unknown_id) {
            return Err(format!("no timeline entry has the ID `{id}`"));
        }
        let definitions = || {
            self.plan
                .actions()
                .filter_map(|entry| node_names_of(&entry.act))
                .flat_map(|names| &names.definitions)
        };
        if let Some(name) =
            names_in(condition).into_iter().find(|name| definitions().all(|(other, _)| other != name))
        {
            return Err(format!("no timeline entry gives a node the name `{name}`"));
        }
        if let Some((predicate, ..)) = deadline_of(condition) {
            return Err(format!("a breakpoint has no deadline; write `break {predicate}`"));
        }
        if self.conditional_breakpoints.iter().all(|breakpoint| breakpoint.condition != *condition) {
            let hit_positions = self.find_condition_hits(condition.clone())?;
            self.last_breakpoint_number += 1;
            let (number, condition) = (self.last_breakpoint_number, condition.clone());
            self.conditional_breakpoints.push(ConditionBreak { number, condition, moments: hit_positions });
        }
        Ok(())
    }

    /// Recomputes the hits of all conditional breakpoints after the run was edited.
    pub(super) fn refresh_conditional_breakpoints(&mut self) -> Result<(), String> {
        for i in 0..self.conditional_breakpoints.len() {
            let condition = self.conditional_breakpoints[i].condition.clone();
            self.conditional_breakpoints[i].moments = self.find_condition_hits(condition)?;
        }
        Ok(())
    }

    fn find_condition_hits(&mut self, condition: Condition) -> Result<Vec<usize>, String> {
        let state_numbers = states_where_condition_becomes_true(
            self.runner.as_mut(),
            self.plan.clone(),
            self.stop_on_invariant,
            condition,
        )
        .map_err(|error| error.to_string())?;
        Ok(state_numbers
            .into_iter()
            .map(|state_number| self.stop_table.first_stop_where(|stop| stop.state_number >= state_number))
            .collect())
    }
}
