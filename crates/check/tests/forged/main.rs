//! Forged traces: what each checker must reject, beside its honest twin, which it must accept.

mod audits;
mod bench;
mod clients;
mod early;
mod extensions;
mod handing_over;
mod hostile;
mod manual;
mod markers;
mod members;
mod moments;
mod outcome;
mod pre_votes;
mod quorums;
mod snapshots;
mod states;
mod variations;
