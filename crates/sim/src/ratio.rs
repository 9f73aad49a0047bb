//! Scales a time by a ratio, in whole numbers.
//!
//! A division of 128 bits costs more than all other work on a message. The times in a simulated cluster hardly ever
//! need one, so this module divides 64 bits where they suffice.

use whitewater_check::types::Nanos;

/// Multiplies `time` by the ratio, rounding down and saturating on overflow.
#[inline]
pub(crate) fn scaled(time: Nanos, numerator: u32, denominator: u32) -> Nanos {
    mul_div(time, numerator, denominator, 0)
}

/// Multiplies `time` by the ratio, rounding up and saturating on overflow.
#[inline]
pub(crate) fn scaled_up(time: Nanos, numerator: u32, denominator: u32) -> Nanos {
    mul_div(time, numerator, denominator, denominator - 1)
}

/// Multiplies, adds `bias`, then divides. Rounds down and saturates on overflow.
#[inline(always)]
fn mul_div(time: Nanos, numerator: u32, denominator: u32, bias: u32) -> Nanos {
    match time.checked_mul(u64::from(numerator)).and_then(|product| product.checked_add(u64::from(bias))) {
        Some(product) => product / u64::from(denominator),
        None => {
            let wide =
                (u128::from(time) * u128::from(numerator) + u128::from(bias)) / u128::from(denominator);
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
        fn scaled_matches_exact_128_bit_division(time: u64, shift in 0_u32..64, numerator: u32, denominator in 1..=u32::MAX) {
            let time = time >> shift;
            let exact = u128::from(time) * u128::from(numerator) / u128::from(denominator);
            prop_assert_eq!(u128::from(scaled(time, numerator, denominator)), exact.min(u128::from(u64::MAX)));
        }

        #[test]
        fn scaled_up_matches_exact_ceiling_division(time: u64, shift in 0_u32..64, numerator: u32, denominator in 1..=u32::MAX) {
            let time = time >> shift;
            let exact = (u128::from(time) * u128::from(numerator)).div_ceil(u128::from(denominator));
            prop_assert_eq!(u128::from(scaled_up(time, numerator, denominator)), exact.min(u128::from(u64::MAX)));
        }
    }
}
