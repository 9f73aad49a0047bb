//! Stateless random numbers, looked up by key and address.
//!
//! ChaCha8 derives one key for each combination of seed, purpose and subject (such as a node or a
//! link). A random number, or draw, is `mix(key, address)`. The address identifies the event that
//! needs the number, such as the third AppendEntries of term 4 on a link, or the second fsync since
//! the last restart. No draw depends on earlier draws, so removing a message, fault, client or node
//! leaves all other draws unchanged. This module also converts the 64 bits of a draw to ranges and
//! probabilities itself, so that a seed's results are stable across releases.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};
use whitewater_check::types::NodeId;

/// What a random key is used for. The discriminants determine the random numbers of every seed, so
/// new variants may be added, but existing ones must never be renumbered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyPurpose {
    /// The latency and faults of messages on one link.
    Link = 0,
    /// The election timeouts of one node.
    ElectionTimeout = 1,
    /// The fsync latencies of one node's disk, and which unsynced writes survive a crash.
    Disk = 2,
    /// The requests of one client.
    Client = 3,
    /// The values that a scenario file makes random with `"between"` or `"one_of"`.
    Scenario = 4,
    /// The random faults of one element of a scenario's `chaos` list.
    Nemesis = 5,
    /// The targets and timing of the actions on a scenario's `timeline`.
    Timeline = 6,
    /// The clock of one node.
    Clock = 7,
    /// The random choices of the recovery phase, which checks liveness after the faults end.
    Settle = 8,
    /// The random numbers that the system under test uses on one node.
    Luck = 9,
}

/// A key for stateless random numbers. Each run has a separate key for every purpose (such as disk
/// latency) and subject (such as a node or a link).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Key(u64);

impl Key {
    /// Derives the random key for `purpose` and `subject_id` (the ID of a node, link or client) in the run
    /// with this seed.
    #[must_use]
    pub fn new(seed: u64, purpose: KeyPurpose, subject_id: u64) -> Self {
        KeyGenerator::new(seed).key(purpose, subject_id)
    }

    /// Returns 64 random bits for the event that `address` identifies. The same key and address always
    /// give the same bits.
    #[inline]
    #[must_use]
    pub fn draw(self, address: u64) -> u64 {
        mix(self.0, address)
    }

    /// Derives an independent random key from this key and the identifier `subject_id`.
    #[inline]
    #[must_use]
    pub fn subkey(self, subject_id: u64) -> Self {
        Self(mix(self.0, !subject_id))
    }

    /// Returns 64 random bits for the event that the pair (`a`, `b`) identifies.
    #[inline]
    #[must_use]
    pub fn draw_pair(self, a: u64, b: u64) -> u64 {
        mix(mix(self.0, a), b)
    }
}

const KEYS_PER_BLOCK: usize = 8;
const PURPOSE_COUNT: usize = KeyPurpose::Luck as usize + 1;

/// Derives all random keys of one run from its seed.
#[derive(Clone, Debug)]
pub struct KeyGenerator {
    seed: u64,
    /// For each purpose, the ChaCha block that was derived last, and its number. A run asks for consecutive subjects.
    last_blocks: [Option<(u64, [Key; KEYS_PER_BLOCK])>; PURPOSE_COUNT],
}

impl KeyGenerator {
    /// Creates the key generator for the run with this seed.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self { seed, last_blocks: [None; PURPOSE_COUNT] }
    }

    /// Derives the random key for `purpose` and `subject_id` (the ID of a node, link or client).
    #[must_use]
    pub fn key(&mut self, purpose: KeyPurpose, subject_id: u64) -> Key {
        let block_number = subject_id / KEYS_PER_BLOCK as u64;
        let last_block = &mut self.last_blocks[purpose as usize];
        last_block.take_if(|(number, _)| *number != block_number);
        let (_, keys) = last_block.get_or_insert_with(|| {
            let mut seed_bytes = [0; 32];
            seed_bytes[..8].copy_from_slice(&self.seed.to_le_bytes());
            let mut chacha_rng = ChaCha8Rng::from_seed(seed_bytes);
            chacha_rng.set_stream(purpose as u64);
            chacha_rng.set_word_pos(u128::from(block_number) * 2 * KEYS_PER_BLOCK as u128);
            (block_number, std::array::from_fn(|_| Key(chacha_rng.next_u64())))
        });
        keys[subject_id as usize % KEYS_PER_BLOCK]
    }

    /// Derives the random key for messages sent from one node to another.
    #[must_use]
    pub fn link_key(&mut self, from: NodeId, to: NodeId) -> Key {
        self.key(KeyPurpose::Link, (from.slot() << 8 | to.slot()) as u64)
    }
}

/// Hashes two 64-bit words into one. Two rounds of multiplication make consecutive inputs give
/// unrelated results.
#[inline]
#[must_use]
pub fn mix(a: u64, b: u64) -> u64 {
    folded_multiply(
        folded_multiply(a ^ 0x9e37_79b9_7f4a_7c15, b ^ 0xd1b5_4a32_d192_ed03),
        a ^ 0x8cb9_2ba7_2f3d_8dd7,
    )
}

#[inline]
fn folded_multiply(a: u64, b: u64) -> u64 {
    let product = u128::from(a) * u128::from(b);
    (product as u64) ^ (product >> 64) as u64
}

/// Maps 64 random bits to an integer from `low` to `high`, inclusive.
#[inline]
#[must_use]
pub fn uniform_between(random_bits: u64, low: u64, high: u64) -> u64 {
    let width = u128::from(high - low) + 1;
    low + ((u128::from(random_bits) * width) >> 64) as u64
}

/// Hashes a name, such as the path of a field in a scenario file, to an address for [`Key::draw`].
/// The hash is stable across platforms and releases.
#[must_use]
pub fn address_of(name: &str) -> u64 {
    name.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| mix(hash, u64::from(byte)))
}

/// A probability, stored as an integer out of 2^32 so that deciding an event needs no floating
/// point.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Chance(i64);

impl Chance {
    /// Probability 0.
    pub const NEVER: Self = Self(0);
    /// A sentinel that behaves as probability 0 but differs from [`Chance::NEVER`]. A plan sets a link's
    /// reorder probability to this value to mark the link as an ordered connection.
    pub const ORDERED_LINK: Self = Self(-1);
    /// Probability 1.
    pub const ALWAYS: Self = Self(1 << 32);

    /// Creates a probability from parts per billion, clamped to 1.
    #[must_use]
    pub fn per_billion(parts_per_billion: u64) -> Self {
        Self(((parts_per_billion.min(1_000_000_000) << 32) / 1_000_000_000) as i64)
    }

    /// The probability in parts per billion, rounded.
    #[must_use]
    pub fn to_per_billion(self) -> u64 {
        (self.0.max(0) as u64 * 1_000_000_000 + (1 << 31)) >> 32
    }

    /// Decides whether an event with this probability happens, using the lowest `bit_count` bits (at most 32)
    /// of `random_bits`.
    #[must_use]
    pub fn happens(self, random_bits: u64, bit_count: u32) -> bool {
        let value = random_bits & ((1 << bit_count) - 1);
        ((value << (32 - bit_count)) as i64) < self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn random_key_changes_with_seed_purpose_or_subject_id() {
        let key = Key::new(1, KeyPurpose::Link, 5);
        assert_eq!(key, Key::new(1, KeyPurpose::Link, 5));
        assert_ne!(key, Key::new(2, KeyPurpose::Link, 5));
        assert_ne!(key, Key::new(1, KeyPurpose::Disk, 5));
        assert_ne!(key, Key::new(1, KeyPurpose::Link, 6));
    }

    #[test]
    fn key_is_the_word_pair_at_its_position_in_the_stream_whatever_was_derived_before() {
        let mut keys = KeyGenerator::new(0);
        for subject_id in [0, 1, 7, 8, 3, 256, 257, 9, 0] {
            for purpose in [KeyPurpose::Link, KeyPurpose::Luck] {
                let mut stream = ChaCha8Rng::from_seed([0; 32]);
                stream.set_stream(purpose as u64);
                stream.set_word_pos(u128::from(subject_id) * 2);
                assert_eq!(keys.key(purpose, subject_id), Key(stream.next_u64()));
            }
        }
    }

    #[test]
    fn random_numbers_for_a_fixed_seed_match_golden_values() {
        let mut key_generator = KeyGenerator::new(42);
        let draws: Vec<u64> =
            (0..3).map(|address| key_generator.link_key(NodeId(0), NodeId(1)).draw(address)).collect();
        assert_eq!(draws, GOLDEN_DRAWS, "the meaning of seeds changed: every capsule ever written is void");
    }

    const GOLDEN_DRAWS: [u64; 3] =
        [4_288_302_805_640_816_010, 11_241_956_409_041_654_779, 2_425_040_368_959_969_573];

    #[test]
    fn random_integers_are_uniform_over_inclusive_range() {
        let key = Key::new(7, KeyPurpose::Scenario, 0);
        let mut counts = [0_u32; 5];
        for address in 0..10_000 {
            counts[(uniform_between(key.draw(address), 3, 7) - 3) as usize] += 1;
        }
        assert!(counts.iter().all(|&count| (1_800..2_200).contains(&count)), "{counts:?}");
        assert_eq!(uniform_between(u64::MAX, 0, u64::MAX), u64::MAX);
        assert_eq!(uniform_between(0, 9, 9), 9);
    }

    #[test]
    fn random_event_frequency_matches_configured_probability() {
        let key = Key::new(7, KeyPurpose::Scenario, 1);
        for bit_count in [12, 16, 32] {
            let ten_percent = Chance::per_billion(100_000_000);
            let hits =
                (0..100_000).filter(|&address| ten_percent.happens(key.draw(address), bit_count)).count();
            assert!((9_700..10_300).contains(&hits), "{bit_count} bits: {hits}");
            assert!((0..1_000).all(|address| Chance::ALWAYS.happens(key.draw(address), bit_count)));
            assert!((0..1_000).all(|address| !Chance::NEVER.happens(key.draw(address), bit_count)));
        }
    }
}
