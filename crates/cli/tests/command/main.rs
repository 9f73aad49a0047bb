//! The command from outside: what is typed, what comes out, how it ends.

mod artefacts;
mod bad_input;
mod campaigns;
mod common;
mod debug;
mod exits;
mod explore;
mod export;
mod exports;
mod folders;
mod init;
mod judge;
mod memory;
mod partitions;
mod person;
mod program;
mod project;
mod replay;
mod samples;
mod shrink;
mod terminal;
mod tools;
mod usability;
mod why;
