//! Stateless random numbers, looked up by key and address.
//!
//! ChaCha8 derives one key for each seed, purpose and subject, such as a node or a link. A draw is
//! `mix(key, address)`, where the address identifies the event: the third AppendEntries of term 4
//! on this link, or the second fsync since the last restart. No draw depends on earlier draws, so
//! removing a message, fault, client or node leaves all others unchanged. This module also converts
//! the 64 bits of a draw to values, so that a seed's results are stable across releases.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};
use whitewater_check::types::NodeId;

/// What a key is used for. Runs depend on these discriminants: add new ones, but never renumber.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// The latency and faults of messages on one link.
    Link = 0,
    /// The election timeouts of one node.
    ElectionTimeout = 1,
    /// The fsync latencies of one node's disk, and which unsynced writes survive a crash.
    Disk = 2,
    /// The requests of one client.
    Client = 3,
    /// A scenario's random values (`between`, `one_of`).
    Scenario = 4,
    /// One entry of a scenario's `chaos`.
    Nemesis = 5,
    /// The targets and timing of the actions on a scenario's `timeline`.
    Timeline = 6,
    /// The clock of one node.
    Clock = 7,
    /// The recovery phase.
    Settle = 8,
    /// The random numbers that the system under test uses on one node.
    Luck = 9,
}

/// A source of random draws, for one purpose and one subject in one run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Key(u64);

impl Key {
    /// The key of `subject` (a node, a link, a client) for `purpose`, in the run with this seed.
    #[must_use]
    pub fn new(seed: u64, purpose: Purpose, subject: u64) -> Self {
        Keys::new(seed).key(purpose, subject)
    }

    /// Returns the 64 random bits at `address`.
    #[must_use]
    pub fn draw(self, address: u64) -> u64 {
        mix(self.0, address)
    }

    /// Derives an independent key for `subject`.
    #[must_use]
    pub fn subkey(self, subject: u64) -> Self {
        Self(mix(self.0, !subject))
    }

    /// Returns the 64 random bits at a two-word address.
    #[must_use]
    pub fn draw_pair(self, a: u64, b: u64) -> u64 {
        mix(mix(self.0, a), b)
    }
}

/// Derives all random keys of one run from its seed.
#[derive(Clone, Debug)]
pub struct Keys {
    chacha: ChaCha8Rng,
}

impl Keys {
    /// The keys of the run with this seed.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        let mut bytes = [0; 32];
        bytes[..8].copy_from_slice(&seed.to_le_bytes());
        Self { chacha: ChaCha8Rng::from_seed(bytes) }
    }

    /// The key of `subject` for `purpose`.
    #[must_use]
    pub fn key(&self, purpose: Purpose, subject: u64) -> Key {
        let mut chacha = self.chacha.clone();
        chacha.set_stream(purpose as u64);
        chacha.set_word_pos(u128::from(subject) * 2);
        Key(chacha.next_u64())
    }

    /// The key of the link from one node to another.
    #[must_use]
    pub fn link(&self, from: NodeId, to: NodeId) -> Key {
        self.key(Purpose::Link, (from.slot() << 8 | to.slot()) as u64)
    }
}

/// Mixes two words into one. It multiplies twice, so that neighbouring addresses give unrelated results.
#[must_use]
pub fn mix(a: u64, b: u64) -> u64 {
    folded_multiply(
        folded_multiply(a ^ 0x9e37_79b9_7f4a_7c15, b ^ 0xd1b5_4a32_d192_ed03),
        a ^ 0x8cb9_2ba7_2f3d_8dd7,
    )
}

fn folded_multiply(a: u64, b: u64) -> u64 {
    let product = u128::from(a) * u128::from(b);
    (product as u64) ^ (product >> 64) as u64
}

/// Maps 64 random bits to an integer from `low` to `high`, inclusive.
#[must_use]
pub fn between(bits: u64, low: u64, high: u64) -> u64 {
    let width = u128::from(high - low) + 1;
    low + ((u128::from(bits) * width) >> 64) as u64
}

/// A stable address for a name, such as the path of a field in a scenario file.
#[must_use]
pub fn address_of(name: &str) -> u64 {
    name.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| mix(hash, u64::from(byte)))
}

/// A probability, as an integer threshold out of 2^32.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Chance(i64);

impl Chance {
    /// Probability 0.
    pub const NEVER: Self = Self(0);
    /// Probability 0, as a sentinel distinct from [`Chance::NEVER`]. A plan uses it to mark ordered
    /// links.
    pub const RULED_OUT: Self = Self(-1);
    /// Probability 1.
    pub const ALWAYS: Self = Self(1 << 32);

    /// Creates a probability from parts per billion, clamped to 1.
    #[must_use]
    pub fn per_billion(parts: u64) -> Self {
        Self(((parts.min(1_000_000_000) << 32) / 1_000_000_000) as i64)
    }

    /// The probability in parts per billion, rounded.
    #[must_use]
    pub fn to_per_billion(self) -> u64 {
        (self.0.max(0) as u64 * 1_000_000_000 + (1 << 31)) >> 32
    }

    /// Returns true if the event happens, according to the low `bits` (at most 32) of a draw.
    #[must_use]
    pub fn happens(self, random: u64, bits: u32) -> bool {
        let value = random & ((1 << bits) - 1);
        ((value << (32 - bits)) as i64) < self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_differ_by_seed_purpose_and_subject() {
        let key = Key::new(1, Purpose::Link, 5);
        assert_eq!(key, Key::new(1, Purpose::Link, 5));
        assert_ne!(key, Key::new(2, Purpose::Link, 5));
        assert_ne!(key, Key::new(1, Purpose::Disk, 5));
        assert_ne!(key, Key::new(1, Purpose::Link, 6));
    }

    #[test]
    fn draws_for_a_fixed_seed_match_golden_values() {
        let keys = Keys::new(42);
        let draws: Vec<u64> = (0..3).map(|address| keys.link(NodeId(0), NodeId(1)).draw(address)).collect();
        assert_eq!(draws, GOLDEN_DRAWS, "the meaning of seeds changed: every capsule ever written is void");
    }

    const GOLDEN_DRAWS: [u64; 3] =
        [4_288_302_805_640_816_010, 11_241_956_409_041_654_779, 2_425_040_368_959_969_573];

    #[test]
    fn between_is_uniform_over_inclusive_range() {
        let key = Key::new(7, Purpose::Scenario, 0);
        let mut counts = [0_u32; 5];
        for address in 0..10_000 {
            counts[(between(key.draw(address), 3, 7) - 3) as usize] += 1;
        }
        assert!(counts.iter().all(|&count| (1_800..2_200).contains(&count)), "{counts:?}");
        assert_eq!(between(u64::MAX, 0, u64::MAX), u64::MAX);
        assert_eq!(between(0, 9, 9), 9);
    }

    #[test]
    fn chance_hit_rate_matches_its_probability() {
        let key = Key::new(7, Purpose::Scenario, 1);
        for bits in [12, 16, 32] {
            let tenth = Chance::per_billion(100_000_000);
            let hits = (0..100_000).filter(|&address| tenth.happens(key.draw(address), bits)).count();
            assert!((9_700..10_300).contains(&hits), "{bits} bits: {hits}");
            assert!((0..1_000).all(|address| Chance::ALWAYS.happens(key.draw(address), bits)));
            assert!((0..1_000).all(|address| !Chance::NEVER.happens(key.draw(address), bits)));
        }
    }
}
