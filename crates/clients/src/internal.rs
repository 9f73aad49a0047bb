//! The client files embedded in the binary for `whitewater new`. Each list holds
//! `(path, contents)`, with paths relative to the new project.

/// The line protocol reference, in Markdown.
pub const PROTOCOL: &str = include_str!("../protocol.md");

/// The state machine protocol reference, in Markdown.
pub const MACHINE_PROTOCOL: &str = include_str!("../machine-protocol.md");

/// The Python client library, and a skeleton Raft implementation for the user to complete.
pub const PYTHON: &[(&str, &str)] = &[
    ("raft.py", include_str!("../python/skeleton.py")),
    ("whitewater.py", include_str!("../python/whitewater.py")),
];

macro_rules! embed_go {
    ($folder:literal: $($path:literal $(+ $suffix:literal)?,)*) => {
        &[$(($path, include_str!(concat!("../go/", $folder, $path $(, $suffix)?))),)*]
    };
}

/// The Go client library, its package for testing code that uses goroutines, and the `simbuild`
/// build tool.
pub const GO_CLIENT: &[(&str, &str)] = embed_go! { "":
    "whitewater/go.mod",
    "whitewater/config.go",
    "whitewater/effects.go",
    "whitewater/node.go",
    "whitewater/read.go",
    "whitewater/rpc.go",
    "whitewater/run.go",
    "whitewater/storage.go",
    "whitewater/write.go",
    "whitewater/goroutines/process.go",
    "whitewater/goroutines/rpc.go",
    "whitewater/goroutines/run.go",
    "whitewater/goroutines/runtime_patched.go",
    "whitewater/goroutines/storage.go",
    "whitewater/simbuild/main.go",
    "whitewater/simbuild/patches.go",
    "whitewater/simbuild/overlay/maps.go.txt",
    "whitewater/simbuild/overlay/runtime.go.txt",
};

/// A starter Raft implementation in Go that uses goroutines, and its adapter to the simulator.
pub const GO_STARTER: &[(&str, &str)] = embed_go! { "starter/":
    "go.mod" + ".txt",
    "main.go",
    "raft/election.go",
    "raft/raft.go",
    "raft/replication.go",
};

/// The files that connect a solution of the MIT 6.5840 Raft lab to the simulator.
pub const GO_LAB: &[(&str, &str)] = embed_go! { "lab/":
    "go.mod" + ".txt",
    "main.go",
    "network.go",
    "storage.go",
    "labrpc/labrpc.go",
    "raft1/whitewater.go",
    "tester1/persister.go",
};

/// The adapter for hashicorp/raft.
pub const GO_HASHICORP: &[(&str, &str)] = embed_go! { "hashicorp/":
    "go.mod" + ".txt",
    "build.sh",
    "entries.go",
    "fsm.go",
    "main.go",
    "pipeline.go",
    "prevote.go",
    "prevote_absent.go",
    "private.go",
    "requests.go",
    "snapshots.go",
    "store.go",
    "transport.go",
};

/// The `whitewater.toml` for [`GO_HASHICORP`], which lists hashicorp/raft's known failures.
pub const GO_HASHICORP_PROJECT: &str = include_str!("../go/hashicorp/whitewater.toml");
