//! What reports read like.

mod by_hand;
mod explored;
mod forms;
mod histories;
mod replayed;
mod report;
mod zoo;
