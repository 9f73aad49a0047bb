//! Scales a time by a ratio, in whole numbers.
//!
//! A division of 128 bits costs more than all other work on a message. The times in a simulated cluster hardly ever
//! need one, so this module divides 64 bits where they suffice.

use whitewater_check::types::Nanos;

/// `time * by / per`, rounded down. If the result does not fit, the largest time.
#[inline]
pub(crate) fn scaled(time: Nanos, by: u32, per: u32) -> Nanos {
    ratio(time, by, per, 0)
}

/// `time * by / per`, rounded up. If the result does not fit, the largest time.
#[inline]
pub(crate) fn scaled_up(time: Nanos, by: u32, per: u32) -> Nanos {
    ratio(time, by, per, per - 1)
}

/// `(time * by + more) / per`, rounded down. If the result does not fit, the largest time.
#[inline(always)]
fn ratio(time: Nanos, by: u32, per: u32, more: u32) -> Nanos {
    match time.checked_mul(u64::from(by)).and_then(|product| product.checked_add(u64::from(more))) {
        Some(product) => product / u64::from(per),
        None => {
            let wide = (u128::from(time) * u128::from(by) + u128::from(more)) / u128::from(per);
            wide.min(u128::from(Nanos::MAX)) as Nanos
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn short_and_long_times_are_scaled_alike(time: u64, shift in 0_u32..64, by: u32, per in 1..=u32::MAX) {
            let time = time >> shift;
            let exact = u128::from(time) * u128::from(by) / u128::from(per);
            prop_assert_eq!(u128::from(scaled(time, by, per)), exact.min(u128::from(u64::MAX)));
        }

        #[test]
        fn what_is_rounded_up_is_never_too_little(time: u64, shift in 0_u32..64, by: u32, per in 1..=u32::MAX) {
            let time = time >> shift;
            let exact = (u128::from(time) * u128::from(by)).div_ceil(u128::from(per));
            prop_assert_eq!(u128::from(scaled_up(time, by, per)), exact.min(u128::from(u64::MAX)));
        }
    }
}
