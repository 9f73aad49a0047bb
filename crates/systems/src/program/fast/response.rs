//! Parses responses.

use crate::program::fast::scanner::Scanner;
use crate::program::protocol::{
    Answer, Applied, Effect, Entry, Members, RawJson, Record, Refused, Replied, Role, Sent, State,
};
use std::borrow::Cow;

/// Enough for the effects of most steps, and for a list of all nodes.
const TYPICAL_LIST_LENGTH: usize = 6;

/// Reads an object whose keys are among those listed, in any order. The first `$required` of them must occur.
macro_rules! fields {
    ($scanner:ident, $required:literal, { $($key:literal => $read:expr,)+ }) => {
        $scanner.object((1 << $required) - 1, |$scanner| {
            let mut bit = 1;
            $(
                if $scanner.skip($key) {
                    $read;
                    return Some(bit);
                }
                bit <<= 1;
            )+
            _ = bit;
            None
        })
    };
}

/// Returns what serde would, or `None` if the line is unusual or invalid.
pub(in crate::program) fn parse_answer(line: &str) -> Option<Answer<'_>> {
    let (json, mut answer) = (&mut Scanner::new(line), Answer::default());
    fields!(json, 0, {
        br#""effects":"# => answer.effects = json.list(TYPICAL_LIST_LENGTH, effect)?,
        br#""state":"# => answer.state = Some(state(json)?),
        br#""progress":"# => answer.progress = Some(json.list(TYPICAL_LIST_LENGTH, optional_pair)?),
    })?;
    json.is_at_end_of_line().then_some(answer)
}

#[inline(always)]
fn effect<'a>(json: &mut Scanner<'a>) -> Option<Effect<'a>> {
    let effect = if json.skip(br#"{"send":"#) {
        Effect::Send(sent(json)?)
    } else if json.skip(br#""set_election_timer""#) {
        return Some(Effect::SetElectionTimer);
    } else if json.skip(br#""sync""#) {
        return Some(Effect::Sync);
    } else if json.skip(br#"{"write":"#) {
        Effect::Write(record(json)?)
    } else if json.skip(br#"{"set_interval_timer":"#) {
        Effect::SetIntervalTimer(json.number()?)
    } else if json.skip(br#"{"apply":"#) {
        let mut applied = Applied { from: 0, commands: Vec::new() };
        fields!(json, 2, {
            br#""from":"# => applied.from = json.number()?,
            br#""commands":"# => applied.commands = json.list(1, optional_string)?,
        })?;
        Effect::Apply(applied)
    } else if json.skip(br#"{"reply":"#) {
        let (mut command, mut index) = ("", 0);
        fields!(json, 2, { br#""command":"# => command = json.string()?, br#""index":"# => index = json.number()?, })?;
        Effect::Reply(Replied { command: command.into(), index })
    } else if json.skip(br#"{"refuse":"#) {
        let (mut command, mut leader) = ("", None);
        fields!(json, 1, {
            br#""command":"# => command = json.string()?,
            br#""leader":"# => leader = optional_number(json)?,
        })?;
        Effect::Refuse(Refused { command: command.into(), leader })
    } else if json.skip(br#"{"sync_async":"#) {
        Effect::SyncAsync(json.number()?)
    } else if json.skip(br#"{"set_payload_size":"#) {
        Effect::SetPayloadSize(json.number()?)
    } else {
        return json.with_serde();
    };
    json.expect(b"}").map(|()| effect)
}

#[inline(always)]
fn sent<'a>(json: &mut Scanner<'a>) -> Option<Sent<'a>> {
    let (mut to, mut kind, mut message, mut prev_log_index, mut entries) = (0, "", "", 0, 0);
    let (mut term, mut granted, mut acknowledged, mut commit_index) = (None, None, None, None);
    let mut log_position = None;
    fields!(json, 3, {
        br#""to":"# => to = json.number()?,
        br#""kind":"# => kind = json.string()?,
        br#""message":"# => message = json.raw_value()?,
        br#""term":"# => term = Some(json.number()?),
        br#""granted":"# => granted = Some(json.boolean()?),
        br#""acknowledged":"# => acknowledged = optional_number(json)?,
        br#""commit_index":"# => commit_index = optional_number(json)?,
        br#""prev_log_index":"# => prev_log_index = json.number()?,
        br#""entries":"# => entries = json.number()?,
        br#""log_position":"# => log_position = optional_pair(json)?,
    })?;
    let (kind, message) = (kind.into(), RawJson(message));
    Some(Sent {
        to,
        kind,
        term,
        granted,
        acknowledged,
        commit_index,
        prev_log_index,
        entries,
        log_position,
        message,
    })
}

fn record<'a>(json: &mut Scanner<'a>) -> Option<Record<'a>> {
    let mut record = Record::default();
    fields!(json, 0, {
        br#""from":"# => record.from = Some(json.number()?),
        br#""entries":"# => record.entries = json.list(1, entry)?,
        br#""term":"# => record.term = Some(json.number()?),
        br#""vote":"# => record.vote = optional_number(json)?,
        br#""snapshot":"# => record.snapshot = Some(json.with_serde()?),
    })?;
    Some(record)
}

#[inline(always)]
fn entry<'a>(json: &mut Scanner<'a>) -> Option<Entry<'a>> {
    let mut entry = Entry::default();
    fields!(json, 1, {
        br#""term":"# => entry.term = json.number()?,
        br#""command":"# => entry.command = optional_string(json)?,
        br#""members":"# => entry.members = Some(Box::new(members(json)?)),
        br#""payload":"# => entry.payload = optional_string(json)?,
    })?;
    Some(entry)
}

#[inline(always)]
fn state<'a>(json: &mut Scanner<'a>) -> Option<State<'a>> {
    let mut state = State::default();
    fields!(json, 4, {
        br#""role":"# => state.role = role(json)?,
        br#""term":"# => state.term = json.number()?,
        br#""commit_index":"# => state.commit_index = json.number()?,
        br#""last_applied":"# => state.last_applied = json.number()?,
        br#""leads_unheard":"# => state.leads_unheard = optional_number(json)?,
        br#""strict_lease":"# => state.strict_lease = json.boolean()?,
        br#""members":"# => state.members = Some(members(json)?),
        br#""log":"# => state.log = Some(json.with_serde()?),
    })?;
    Some(state)
}

fn role(json: &mut Scanner<'_>) -> Option<Role> {
    if json.skip(br#""follower""#) {
        Some(Role::Follower)
    } else if json.skip(br#""leader""#) {
        Some(Role::Leader)
    } else {
        json.expect(br#""candidate""#).map(|()| Role::Candidate)
    }
}

fn members(json: &mut Scanner<'_>) -> Option<Members> {
    let mut members = Members::default();
    fields!(json, 1, {
        br#""voters":"# => members.voters = json.list(TYPICAL_LIST_LENGTH, Scanner::number)?,
        br#""outgoing":"# => members.outgoing = json.list(TYPICAL_LIST_LENGTH, Scanner::number)?,
        br#""learners":"# => members.learners = json.list(TYPICAL_LIST_LENGTH, Scanner::number)?,
    })?;
    Some(members)
}

#[inline(always)]
fn optional_pair(json: &mut Scanner<'_>) -> Option<Option<[u64; 2]>> {
    if !json.skip(b"[") {
        return json.expect(b"null").map(|()| None);
    }
    let first = json.number()?;
    json.expect(b",")?;
    let second = json.number()?;
    json.expect(b"]").map(|()| Some([first, second]))
}

#[inline(always)]
fn optional_string<'a>(json: &mut Scanner<'a>) -> Option<Option<Cow<'a, str>>> {
    if json.skip(b"null") { Some(None) } else { json.string().map(|text| Some(text.into())) }
}

#[inline(always)]
fn optional_number<T: TryFrom<u64>>(json: &mut Scanner<'_>) -> Option<Option<T>> {
    if json.skip(b"null") { Some(None) } else { json.number().map(Some) }
}
