//! The checkers of reads that bypass the log (thesis §6.4).

pub(crate) mod fresh_reads;
pub(crate) mod read_quorum;
