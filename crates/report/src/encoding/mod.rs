//! Serialization helpers that the JSON output formats share.

pub(crate) mod big_numbers;
pub(crate) mod checksum;
pub(crate) mod exemptions;
pub(crate) mod tagged;
