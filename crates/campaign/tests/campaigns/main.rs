//! Many runs, and what they come to: counted, made smaller, explained and walked through.

mod assert;
mod campaign;
mod cases;
mod debug;
mod explore;
mod explore_cross_check;
mod explore_soundness;
mod fit;
mod fuzz;
mod mistakes;
mod obedient;
mod promises;
mod replay;
mod shrink;
mod smallest;
mod why;
mod why_expectations;
mod why_facts;
mod why_features;
