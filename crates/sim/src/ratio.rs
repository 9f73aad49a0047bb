//! Scales a duration by a ratio, using integer arithmetic.
//!
//! A 128-bit division costs more than all other work on a message. Simulated times rarely need 128
//! bits, so this module uses 64-bit division whenever the product fits.

use whitewater_check::types::Nanos;

/// Multiplies `time` by the ratio, rounding down and saturating on overflow.
#[inline]
pub(crate) fn scale_floor(time: Nanos, numerator: u32, denominator: u32) -> Nanos {
    mul_div(time, numerator, denominator, 0)
}

/// Multiplies `time` by the ratio, rounding up and saturating on overflow.
#[inline]
pub(crate) fn scale_ceil(time: Nanos, numerator: u32, denominator: u32) -> Nanos {
    mul_div(time, numerator, denominator, denominator - 1)
}

/// Computes `(time * numerator + rounding_offset) / denominator`, rounding down and saturating on
/// overflow.
#[inline(always)]
fn mul_div(time: Nanos, numerator: u32, denominator: u32, rounding_offset: u32) -> Nanos {
    match time
        .checked_mul(u64::from(numerator))
        .and_then(|product| product.checked_add(u64::from(rounding_offset)))
    {
        Some(product) => product / u64::from(denominator),
        None => {
            let wide_quotient = (u128::from(time) * u128::from(numerator) + u128::from(rounding_offset))
                / u128::from(denominator);
            wide_quotient.min(u128::from(Nanos::MAX)) as Nanos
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
        fn scaling_time_with_rounding_down_matches_128_bit_division(time: u64, shift_bits in 0_u32..64, numerator: u32, denominator in 1..=u32::MAX) {
            let time = time >> shift_bits;
            let exact_result = u128::from(time) * u128::from(numerator) / u128::from(denominator);
            prop_assert_eq!(u128::from(scale_floor(time, numerator, denominator)), exact_result.min(u128::from(u64::MAX)));
        }

        #[test]
        fn scaling_time_with_rounding_up_matches_128_bit_ceiling_division(time: u64, shift_bits in 0_u32..64, numerator: u32, denominator in 1..=u32::MAX) {
            let time = time >> shift_bits;
            let exact_result = (u128::from(time) * u128::from(numerator)).div_ceil(u128::from(denominator));
            prop_assert_eq!(u128::from(scale_ceil(time, numerator, denominator)), exact_result.min(u128::from(u64::MAX)));
        }
    }
}
