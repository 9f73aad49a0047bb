//! The files that `whitewater new --language go` writes, as `(path, contents)`.

/// The client, the package for goroutines, and its build command.
pub const CLIENT: &[(&str, &str)] = whitewater_clients::internal::GO_CLIENT;

/// A Raft with goroutines, and its adapter.
pub const STARTER: &[(&str, &str)] = whitewater_clients::internal::GO_STARTER;

/// The kit for MIT 6.5840.
pub const LAB: &[(&str, &str)] = whitewater_clients::internal::GO_LAB;

/// The adapter for hashicorp/raft.
pub const HASHICORP: &[(&str, &str)] = whitewater_clients::internal::GO_HASHICORP;

/// The project file for [`HASHICORP`], with the library's known failures.
pub const HASHICORP_PROJECT: &str = whitewater_clients::internal::GO_HASHICORP_PROJECT;
