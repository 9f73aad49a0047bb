//! The files that `whitewater new --language go` writes, as `(path, contents)`.

/// The Go client library, its package for testing code that uses goroutines, and the `simbuild`
/// build tool.
pub const CLIENT: &[(&str, &str)] = whitewater_clients::GO_CLIENT;

/// A goroutine-based starter Raft and its adapter.
pub const STARTER: &[(&str, &str)] = whitewater_clients::GO_STARTER;

/// The template of the test for a solution of MIT's Raft lab, which `whitewater new` fills in.
pub const LAB: &[(&str, &str)] = whitewater_clients::GO_LAB;

/// The adapter for hashicorp/raft.
pub const HASHICORP: &[(&str, &str)] = whitewater_clients::GO_HASHICORP;

/// The `whitewater.toml` for [`HASHICORP`], which lists hashicorp/raft's known failures.
pub const HASHICORP_PROJECT: &str = whitewater_clients::GO_HASHICORP_PROJECT;
