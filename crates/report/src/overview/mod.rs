//! Shows one run on one screen: a lane per node, the events that matter, the expectations and the checks.

mod bands;
mod chart;
mod events;
mod layout;
mod states;

use crate::overview::bands::fault_bands;
use crate::overview::chart::Chart;
use crate::overview::events::{
    Event, Rank, event_lines, keep_nearest_event, longest_outage, membership_events, outage_events,
    random_fault_events, scenario_events,
};
use crate::overview::layout::{height, paragraph};
use crate::overview::states::node_changes;
use crate::sections::activity::{event_counts, property_phrases};
use crate::sections::measures::{format_short_time, measure_notes, single_run_phrases};
use crate::sections::preset::describe_preset;
use crate::sections::scenario_line::{has_failed, status_label};
use crate::sections::unchecked::describe_partial_check;
use crate::subject::Subject;
use crate::text::format::{format_time, pluralize};
use crate::text::styled::{Style, StyledText};
use whitewater_campaign::summary::Summary;
use whitewater_check::observe::Role;
use whitewater_scenario::DISRUPTION_OPTION;
use whitewater_scenario::plan::{ClientRetries, MEMBERS_OPTION, Plan, Quantifier};
use whitewater_scenario::text::node_ranges;
use whitewater_sim::Periods;
use whitewater_sim::trace::{Record, RecordKind};
use whitewater_sim::verdict::{ExpectationKind, ExpectationResult, RecoveryOutcome, Remark, Verdict};

/// A terminal's 24 rows, less one for the next prompt.
const SCREEN_HEIGHT: usize = 23;
const MAX_LANES: usize = 9;
const MIN_LANES: usize = 7;
/// The lanes that remain if the screen would otherwise overflow.
const LAST_RESORT_LANES: usize = 3;
const MAX_FAULT_LANES: usize = 2;
const MIN_EVENT_LINES: usize = 4;
const EVENT_LINES_IN_DETAIL: usize = 100;

/// The only run of a scenario, with its outline.
#[derive(Debug)]
pub struct RunOverview<'a> {
    subject: &'a Subject,
    summary: &'a Summary,
    verdict: &'a Verdict,
    plan: Plan,
    /// The outline without its commits, which are most of it.
    records: Vec<Record>,
    commits: Vec<Record>,
    periods: &'a Periods,
    overridden_options: &'a [(String, u64)],
    /// The position in `records` at which the recovery check begins, or their number if it never does.
    recovery_position: usize,
}

impl<'a> RunOverview<'a> {
    /// Returns `None` unless the scenario ran exactly once, on a runner that keeps outlines.
    #[must_use]
    pub fn new(subject: &'a Subject, summary: &'a Summary) -> Option<Self> {
        let verdict = summary.only.as_deref().filter(|verdict| !verdict.details.outline.is_empty())?;
        let details = &verdict.details;
        let (commits, records): (_, Vec<Record>) =
            details.outline.iter().partition(|record| record.what == RecordKind::Committed);
        let recovery_position =
            records.iter().take_while(|record| record.what != RecordKind::Settling).count();
        let plan = subject.scenario.plan(verdict.seed);
        Some(Self {
            subject,
            summary,
            verdict,
            plan,
            records,
            commits,
            periods: &details.periods,
            overridden_options: &details.overridden_options,
            recovery_position,
        })
    }

    /// Formats the overview so that `ending`, which is printed after it, still fits on the screen.
    #[must_use]
    pub fn on_screen_with(&self, ending: &StyledText) -> StyledText {
        let (chart, room) = (self.chart(), SCREEN_HEIGHT.saturating_sub(height(ending)));
        let format_results = |values: StyledText| {
            let (mut results, properties) =
                (self.whole_run_line(&chart), property_phrases(self.summary).into_iter());
            results.append(self.recovery_line()).append(values);
            results.append(paragraph("checked", " ", properties.map(|phrase| (Style::Plain, phrase))));
            results
        };
        let values = |lists_unseen| {
            let mut lines = self.measure_lines();
            lines.append(self.expectation_lines(lists_unseen));
            lines
        };
        let (mut output, mut results) = (self.heading(), format_results(values(true)));
        let mut free_lines = room.saturating_sub(height(&output) + height(&results));
        let fewer_lanes = (MIN_LANES..=MAX_LANES).rev().map(|max_lanes| chart.render(max_lanes, 1));
        let mut lanes = [chart.render(MAX_LANES, MAX_FAULT_LANES)]
            .into_iter()
            .chain(fewer_lanes)
            .find(|lanes| height(lanes) + MIN_EVENT_LINES <= free_lines)
            .unwrap_or_else(|| chart.render(MIN_LANES, 1));
        // A note in `ending` already covers the expectations that this seed cannot decide.
        if height(&lanes) + 2 > free_lines {
            results = format_results(values(false));
            free_lines = room.saturating_sub(height(&output) + height(&results));
        }
        if height(&lanes) + 2 > free_lines && !has_failed(self.subject, self.summary) {
            // With random faults, expectations mean little for one seed. So do the measures of a campaign, whose
            // clients are made to find bugs. Any other measures are what the user is looking for.
            let pointer = |text: &str| paragraph("", "", [(Style::Dim, format!("({text} with -v)"))]);
            let mut measures_only = self.measure_lines();
            measures_only.append(pointer("expectations"));
            let is_campaign = self.subject.scenario.client_retries() == ClientRetries::OnTimeout;
            let nothing = is_campaign.then(|| pointer("measures and expectations"));
            for fewer_values in
                [measures_only].into_iter().chain(nothing).filter(|_| !self.plan.chaos.is_empty())
            {
                let shorter_results = format_results(fewer_values);
                let lacks_room = height(&chart.render(LAST_RESORT_LANES, 1)) + 2 > free_lines;
                if lacks_room && height(&shorter_results) < height(&results) {
                    results = shorter_results;
                    free_lines = room.saturating_sub(height(&output) + height(&results));
                }
            }
            let mut choices =
                (LAST_RESORT_LANES..=MIN_LANES).rev().map(|max_lanes| chart.render(max_lanes, 1));
            lanes = choices.find(|lanes| height(lanes) + 2 <= free_lines).unwrap_or(lanes);
        }
        let event_height = free_lines.saturating_sub(height(&lanes));
        // The explanation of a failure has its own events, and matters more than the rest.
        if has_failed(self.subject, self.summary) && event_height < 2 {
            let mut output = StyledText::new();
            for part in
                [lanes, self.whole_run_line(&chart), self.measure_lines(), self.expectation_lines(false)]
            {
                if self.verdict.time == 0 || height(&output) + height(&part) > room {
                    break;
                }
                output.append(part);
            }
            return output;
        }
        output
            .append(lanes)
            .append(event_lines(&self.events(&chart), event_height.max(2), "-v"))
            .append(results);
        output
    }

    /// Formats every lane and more events, for `-v`, which lists the expectations and checks itself.
    #[must_use]
    pub fn in_detail(&self) -> StyledText {
        let chart = self.chart();
        let mut output = chart.render(usize::MAX, usize::MAX);
        output.append(event_lines(&self.events(&chart), EVENT_LINES_IN_DETAIL, "--trace short"));
        output.append(self.whole_run_line(&chart)).append(self.recovery_line());
        output
    }

    fn chart(&self) -> Chart<'_> {
        let Periods { outages, faults, .. } = self.periods;
        let changes = node_changes(&self.records, faults, self.verdict.nodes.into(), self.verdict.time);
        let recovery_start = self.records.get(self.recovery_position).map(|record| record.time);
        Chart::new(
            changes,
            &self.commits,
            fault_bands(faults, &self.records),
            outages,
            recovery_start,
            self.verdict.time,
            self.verdict.violation.is_some(),
        )
    }

    /// The result, and the settings that shape the run but are no events.
    fn heading(&self) -> StyledText {
        let Plan { nodes, clients, network, clock, system, chaos, .. } = &self.plan;
        let mut settings = vec![
            pluralize(*nodes, "node"),
            pluralize(clients.iter().map(|group| group.count).sum::<u32>(), "client"),
        ];
        for (chance, noun) in [
            (network.all.loss, "loss"),
            (network.all.duplicate, "duplicates"),
            (network.all.reorder, "reordering"),
        ] {
            if chance.to_per_billion() > 0 {
                settings.push(format!("{}% {noun}", (chance.to_per_billion() as f64 / 1e5).round() / 100.0));
            }
        }
        // A campaign draws every rate, and they would take the room of its events.
        settings.truncate(if chaos.is_empty() { usize::MAX } else { 3 });
        let region_count = self.subject.scenario.plan(self.plan.seed).geography.regions.len();
        settings.extend((region_count > 0).then(|| pluralize(region_count as u64, "region")));
        settings.extend(describe_preset(&self.subject.scenario, &self.plan, &self.verdict.system));
        let traits = [
            (!network.links.is_empty() && region_count == 0, "uneven links"),
            (clock.drift_ppm > 0 && chaos.is_empty(), "clock drift"),
            (!chaos.is_empty(), "random faults"),
        ];
        settings.extend(traits.into_iter().filter(|(applies, _)| *applies).map(|(_, name)| name.to_owned()));
        // Options belong to the scenario's own system, and a campaign draws too many to list.
        if self.verdict.system == system.name && chaos.is_empty() {
            settings
                .extend(system.options.iter().filter_map(|(name, value)| self.describe_option(name, *value)));
        }
        let (style, status) = status_label(self.summary.evaluate(&self.subject.scenario).status());
        let mut title = StyledText::new();
        title.add(style, status).plain(format!(" {}  {}", self.subject.name, self.subject.seeds()));
        let mut one_line = title.clone();
        if height(one_line.plain(format!("  ({})", settings.join(", "))).end_line()) == 1 {
            return one_line;
        }
        title.end_line().append(paragraph("with", "", [(Style::Plain, settings.join(", "))]));
        title
    }

    fn describe_option(&self, name: &str, value: u64) -> Option<String> {
        let overridden = self.overridden_options.iter().find(|(other_name, _)| other_name == name);
        match (name, overridden) {
            // Its only effect shows in the value of `check_quorum`.
            (DISRUPTION_OPTION, _) => None,
            (MEMBERS_OPTION, _) if value == 1 => Some("n1 starts as the only member".to_owned()),
            (MEMBERS_OPTION, _) => Some(format!("the first {value} start as members")),
            (_, Some((_, effective_value))) => {
                Some(format!("{name}={effective_value} (implied, overrides {value})"))
            }
            (_, None) if self.subject.scenario.is_set_by_preset(name, value) => None,
            (_, None) => Some(format!("{name}={value}")),
        }
    }

    fn events(&self, chart: &Chart<'_>) -> Vec<Event> {
        let records = &self.records[..self.recovery_position];
        let drawn_count = records.partition_point(|record| record.time <= *chart.times().end());
        // A change comes before the action that waited for it.
        let mut events = Vec::from_iter(membership_events(self.periods, self.plan.run_for));
        events.extend(scenario_events(
            &records[..drawn_count],
            &self.subject.timeline(self.plan.seed),
            self.periods,
        ));
        let drawn_faults = self.periods.faults.iter().filter(|fault| chart.times().contains(&fault.start));
        events.extend(random_fault_events(drawn_faults, records, &self.plan));
        if let Some(outage) = longest_outage(&self.periods.outages) {
            keep_nearest_event(&mut events, outage.start);
        }
        events.extend(outage_events(&self.periods.outages, self.verdict.time.min(self.plan.run_for)));
        events.retain(|event| chart.times().contains(&event.time));
        let violations = self.verdict.violations();
        events.extend(violations.map(|finding| {
            Event::new(
                finding.at.time,
                Rank::Violation,
                format!("VIOLATION on {}: {}", finding.at.node, finding.property.violation_heading()),
            )
        }));
        events.sort_by_key(|event| event.time);
        events
    }

    /// Sums up a run of which only a part is drawn.
    fn whole_run_line(&self, chart: &Chart<'_>) -> StyledText {
        if !chart.is_excerpt {
            return StyledText::new();
        }
        let ((start, end), run_end) = (chart.times().into_inner(), self.verdict.time.min(self.plan.run_for));
        let part = if start == 0 { "first" } else { "last" };
        let mut text = format!(
            "only the {part} {} are drawn; {} had {}",
            format_time(end - start),
            format_time(run_end),
            event_counts(&self.summary.totals, self.periods.actions.recovery_crashes)
        );
        let commits = || self.commits.iter().take_while(|commit| commit.time <= run_end);
        let starts = [(0, u32::MAX)].into_iter().chain(commits().map(|commit| (commit.time, commit.b)));
        let ends = commits().map(|commit| (commit.time, commit.a)).chain([(run_end, 0)]);
        // The outline of a long run omits commits, which leaves gaps in the indexes too.
        let gaps = starts.zip(ends).filter(|(from, to)| to.1 <= from.1).map(|(from, to)| (from.0, to.0));
        if let Some(longest) = longest_outage(&self.periods.outages) {
            // A gap in commits is not what a client sees, and would be a second answer to the same question.
            let (length, start) =
                (format_short_time((longest.end - longest.start) as f64), format_time(longest.start));
            text += &format!("; longest outage: {length} at {start}");
        } else if let Some((from, to)) =
            gaps.max_by_key(|(from, to)| to - from).filter(|_| !self.plan.clients.is_empty())
        {
            text += &format!("; longest gap in commits: {} at {}", format_time(to - from), format_time(from));
        }
        paragraph("in all", "", [(Style::Plain, text)])
    }

    /// Says what the simulator did after the scenario, and with which result.
    fn recovery_line(&self) -> StyledText {
        let records = &self.records[self.recovery_position..];
        let Some(first_record) = records.first() else {
            let text = (!self.plan.settles).then(|| {
                (Style::Notice, "the run ends; `\"settle\": false` turns the recovery check off".to_owned())
            });
            return paragraph(&format_time(self.verdict.time), "", text);
        };
        // A node that stops itself also leaves the record of a crash.
        let crashes = records
            .windows(2)
            .filter(|pair| pair[1].what == RecordKind::Crashed && pair[0].what != RecordKind::Halted);
        let crashed_nodes = crashes.fold(0, |nodes, pair| nodes | pair[1].node.bit());
        let mut text = "recovery check: ".to_owned();
        text.extend(
            (crashed_nodes != 0).then(|| format!("simulator crashes {}; ", node_ranges(crashed_nodes))),
        );
        let election = records.iter().rfind(|record| record.what == RecordKind::Became(Role::Leader));
        text.extend(election.map(|record| format!("{} wins term {}; ", record.node, record.term)));
        let (style, outcome) = match (self.verdict.settling, self.verdict.omitted_probe()) {
            (RecoveryOutcome::Settled, None) => (Style::Plain, "recovered".to_owned()),
            (RecoveryOutcome::Settled, Some(reason)) => {
                (Style::Notice, format!("recovery partly checked: {}", describe_partial_check(reason)))
            }
            (RecoveryOutcome::Stalled, _) => (Style::Bad, "cluster stalls".to_owned()),
            (RecoveryOutcome::NotReached, _) => (Style::Notice, "ended early".to_owned()),
            (RecoveryOutcome::Impossible, _) => (
                Style::Notice,
                format!(
                    "excused: {}",
                    self.verdict.liveness_skip_reason().unwrap_or("a fault prevents recovery")
                ),
            ),
        };
        paragraph(&format_time(first_record.time), "", [(style, text + &outcome)])
    }

    fn measure_lines(&self) -> StyledText {
        // A violation ends the run early, so the measures would describe only a part of the scenario.
        if self.summary.violated > 0 {
            return StyledText::new();
        }
        let values = single_run_phrases(self.summary).into_iter().map(|phrase| (Style::Plain, phrase));
        paragraph("measure", "   ", values.chain(measure_notes(self.subject, self.summary)))
    }

    fn expectation_lines(&self, lists_unseen: bool) -> StyledText {
        let mut unseen_conditions = Vec::new();
        let describe = |result: &'a ExpectationResult| {
            let fails_scenario = !result.over_seeds;
            let (style, status) = match (result.held, fails_scenario) {
                (true, _) if result.remark == Some(Remark::KnownFailure) => (Style::Notice, "unmet"),
                (true, _) => (Style::Plain, "ok"),
                (false, true) => (Style::Bad, "unmet"),
                (false, false) => (Style::Notice, "not in this seed"),
            };
            #[expect(clippy::wildcard_enum_match_arm, reason = "the scenario did not ask for the others")]
            let value = match result.kind() {
                // A campaign has many of these, and most seeds miss most of them.
                ExpectationKind::Condition(Quantifier::Sometimes) if !result.held && !fails_scenario => {
                    unseen_conditions.push(result.what.argument());
                    return None;
                }
                ExpectationKind::Violation(_) if result.held => ", as expected".to_owned(),
                ExpectationKind::Condition(Quantifier::Never) if status == "ok" => ": never true".to_owned(),
                ExpectationKind::Violation(_)
                | ExpectationKind::LeaderWithin
                | ExpectationKind::CommittedAtLeast
                | ExpectationKind::Condition(..)
                | ExpectationKind::CapacityBound(_) | ExpectationKind::Unknown
                // Any further sentence is advice, which the failure repeats.
                | ExpectationKind::Percentile(..) => format!(": {}", result.measured.split(". ").next()?),
                _ => return None,
            };
            Some((style, format!("[{status}] {}{value}", result.what.title())))
        };
        let mut phrases = Vec::from_iter(self.verdict.expected.iter().filter_map(describe));
        if lists_unseen && !unseen_conditions.is_empty() {
            phrases.push((
                Style::Notice,
                format!("[not in this seed] sometimes {}", unseen_conditions.join("; ")),
            ));
        }
        paragraph("expect", "  ", phrases)
    }
}
