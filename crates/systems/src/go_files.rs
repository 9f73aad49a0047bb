//! The files that `whitewater new --language go` writes, as `(path, contents)`.

/// The Go client library, its goroutine package and its build tool.
pub const CLIENT: &[(&str, &str)] = whitewater_clients::internal::GO_CLIENT;

/// A goroutine-based starter Raft and its adapter.
pub const STARTER: &[(&str, &str)] = whitewater_clients::internal::GO_STARTER;

/// The kit for MIT 6.5840.
pub const LAB: &[(&str, &str)] = whitewater_clients::internal::GO_LAB;

/// The adapter for hashicorp/raft.
pub const HASHICORP: &[(&str, &str)] = whitewater_clients::internal::GO_HASHICORP;

/// The project file for [`HASHICORP`], with the library's known failures.
pub const HASHICORP_PROJECT: &str = whitewater_clients::internal::GO_HASHICORP_PROJECT;
