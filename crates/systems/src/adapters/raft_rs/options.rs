//! The options of the raft-rs adapter. Most are habits: choices that the library's contract leaves to an application.
//!
//! The defaults describe the plain application of the library's documentation. `whitewater test` draws the others.

use whitewater_scenario::plan::{MEMBERS_OPTION, SystemConfig};
use whitewater_scenario::{DISRUPTION_OPTION, members_imply_check_quorum};
use whitewater_sim::replica::{DrawnOption, Unsupported};

/// The default number of applied entries between snapshots.
const DEFAULT_SNAPSHOT_EVERY: u64 = 10_000;

/// Limits on the messages in flight to a follower: the library's default, and that of `small_limits`.
pub(super) const DEFAULT_WINDOW: usize = 256;
pub(super) const SMALL_WINDOW: usize = 8;

/// A habit that changes the timing of everything is drawn less often, so that some runs have none of those.
const HALF: &[u64] = &[0, 1];
const THIRD: &[u64] = &[0, 0, 1];

/// Declares the options that are 0 or 1, each with its default and the values that the suite draws.
macro_rules! switches {
    ($($(#[$doc:meta])* $name:ident = $default:literal $(, $values:expr)?;)*) => {
        #[derive(Clone, Copy, Debug)]
        pub(super) struct Switches {
            $($(#[$doc])* pub(super) $name: bool,)*
        }

        pub(super) const DRAWN_OPTIONS: &[DrawnOption] = &[$($(DrawnOption::new(stringify!($name), $values),)?)*];

        impl Switches {
            const DEFAULT: Self = Self { $($name: $default == 1,)* };
            const NAMES: &[&str] = &[$(stringify!($name),)*];

            fn find(&mut self, name: &str) -> Option<&mut bool> {
                match name {
                    $(stringify!($name) => Some(&mut self.$name),)*
                    _ => None,
                }
            }
        }
    };
}

switches! {
    // The suite's scenarios draw these four themselves.
    pre_vote = 0;
    check_quorum = 0;
    read_index = 0;
    /// Adding or removing one node takes one entry, and no joint configuration.
    single_changes = 0;
    /// A removed or demoted leader steps down. The library leaves that to the application, and may panic otherwise.
    step_down = 1;
    /// Takes the precautions of the module `guards`. Shrinking would remove it if it were drawn, and could then end at
    /// a known bug.
    guards = 0;
    /// The checkers see the leader's matchIndex and nextIndex.
    progress = 1, HALF;

    /// Advances a Ready before its fsync ends.
    async_writes = 0, THIRD;
    /// Applies entries late, above all membership changes.
    slow_apply = 0, THIRD;
    /// Fetches all but the last entries in the background.
    async_fetch = 0, THIRD;
    /// Lets the events of a quarter of a tick share one Ready.
    batch_events = 0, THIRD;
    batch_append = 0, THIRD;
    /// Sets `skip_bcast_commit`.
    skip_commit = 0, THIRD;
    /// Sets small limits on messages, on a Ready's committed entries, and on uncommitted entries.
    small_limits = 0, THIRD;
    /// Resizes a peer's window, at times to zero.
    resize_window = 0, THIRD;
    /// Changes settings while the node runs, and sends extra heartbeats.
    retune = 0, THIRD;
    priorities = 0, THIRD;
    /// Reports peers as unreachable, whether they are or not.
    unreachable = 0, HALF;
    /// Reports a snapshot as delivered soon after it was sent.
    report_snapshots = 0, HALF;
    /// Asks for a snapshot on a follower.
    request_snapshots = 0, THIRD;
    /// With `read_index`, followers and learners serve reads too.
    follower_reads = 0, HALF;
    /// A follower lets the library forward a write, and replies when it applies the entry.
    forward = 0, HALF;
    /// Leaves it to the library to refuse a transfer to a node that is no voter.
    any_transfer = 1, &[0, 1, 1];
    /// Leaves it to the library to refuse a membership change while another is in progress.
    any_change = 0, HALF;
    /// Proposes the entry that leaves a joint configuration, in place of the library.
    manual_leave = 0, THIRD;
    /// Proposes a single change as a `ConfChange`, not as a `ConfChangeV2`.
    v1_changes = 0, HALF;
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Options {
    pub(super) is: Switches,
    /// The number of applied entries between snapshots.
    pub(super) snapshot_every: u64,
    pub(super) entries_per_append: Option<u64>,
    /// The initial number of voters if membership changes are enabled; otherwise 0.
    pub(super) initial_voter_count: u8,
}

impl Options {
    pub(super) fn parse(config: &SystemConfig) -> Result<Self, Unsupported> {
        if let Some(bug) = &config.bug {
            return Err(Unsupported(format!("raft-rs has no bug `{bug}` to plant")));
        }
        let mut options = Self {
            is: Switches::DEFAULT,
            snapshot_every: DEFAULT_SNAPSHOT_EVERY,
            entries_per_append: None,
            initial_voter_count: 0,
        };
        for (name, &value) in &config.options {
            match (name.as_str(), options.is.find(name)) {
                (_, Some(switch)) if value <= 1 => *switch = value == 1,
                (_, Some(_)) => return Err(Unsupported(format!("{name} is {value}; it must be 0 or 1"))),
                ("snapshot_every", _) => options.snapshot_every = if value == 0 { u64::MAX } else { value },
                ("entries_per_append", _) if value == 0 => {
                    return Err(Unsupported("entries_per_append is 0; it must be at least 1".to_owned()));
                }
                ("entries_per_append", _) => options.entries_per_append = Some(value),
                (MEMBERS_OPTION, _) => options.initial_voter_count = u8::try_from(value).unwrap_or(u8::MAX),
                (DISRUPTION_OPTION, _) if value <= 1 => {}
                _ => {
                    return Err(Unsupported(format!(
                        "raft-rs has no option `{name}`; valid options: snapshot_every, entries_per_append, \
                         members, allow_disruption, {}",
                        Switches::NAMES.join(", ")
                    )));
                }
            }
        }
        // A removed node may not know of its removal. CheckQuorum stops it from disrupting the rest.
        options.is.check_quorum |= members_imply_check_quorum(config);
        Ok(options)
    }

    pub(super) fn has_membership_changes(&self) -> bool {
        self.initial_voter_count > 0
    }
}
