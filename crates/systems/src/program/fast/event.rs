//! Serializes events.

use crate::program::protocol::{KnownTimer, Line, Timer};

/// Appends the same bytes as `serde_json::to_writer`.
pub(in crate::program) fn write_event(out: &mut Vec<u8>, event: &Line<'_>) -> serde_json::Result<()> {
    let mut begin = |prefix: &[u8], node: u8, now: u64| {
        write_field(out, prefix, node.into());
        write_field(out, br#","now":"#, now);
    };
    match *event {
        Line::Message { node, now, from, message } => {
            begin(br#"{"message":{"node":"#, node, now);
            write_field(out, br#","from":"#, from.into());
            out.extend_from_slice(br#","message":"#);
            out.extend_from_slice(message.0.as_bytes());
        }
        Line::Timer { node, now, timer } => {
            begin(br#"{"timer":{"node":"#, node, now);
            match timer {
                Timer::Known(KnownTimer::Election) => out.extend_from_slice(br#","timer":"election""#),
                Timer::Known(KnownTimer::Interval) => out.extend_from_slice(br#","timer":"interval""#),
                Timer::Numbered(number) => write_field(out, br#","timer":"#, number.into()),
            }
        }
        Line::Request { node, now, command, read_only } => {
            begin(br#"{"request":{"node":"#, node, now);
            write_field(out, br#","command":"c"#, u64::from(command.0.client()) + 1);
            write_field(out, b"#", command.0.serial());
            out.extend_from_slice(if read_only {
                br#"","read_only":true"#
            } else {
                br#"","read_only":false"#
            });
        }
        Line::Durable { node, now, token } => {
            begin(br#"{"durable":{"node":"#, node, now);
            write_field(out, br#","token":"#, token);
        }
        Line::Hello { .. }
        | Line::Run {}
        | Line::Pause {}
        | Line::Stacks { .. }
        | Line::OwnTimeout {}
        | Line::Start(_)
        | Line::DiskFailed { .. }
        | Line::Reconnected { .. }
        | Line::Transfer { .. }
        | Line::ChangeMembers { .. }
        | Line::TakeSnapshot { .. } => return serde_json::to_writer(out, event),
    }
    out.extend_from_slice(b"}}");
    Ok(())
}

#[inline]
fn write_field(out: &mut Vec<u8>, prefix: &[u8], value: u64) {
    out.extend_from_slice(prefix);
    out.extend_from_slice(itoa::Buffer::new().format(value).as_bytes());
}
