//! The files that `whitewater new --language go` writes, as `(path, contents)`.

macro_rules! embed {
    ($folder:literal: $($path:literal $(+ $suffix:literal)?,)*) => {
        &[$(($path, include_str!(concat!("../languages/go/", $folder, $path $(, $suffix)?))),)*]
    };
}

/// The client, the package for goroutines, and its build command.
pub const CLIENT: &[(&str, &str)] = embed! { "":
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

/// A Raft with goroutines, and its adapter.
pub const STARTER: &[(&str, &str)] = embed! { "starter/":
    "go.mod" + ".txt",
    "main.go",
    "raft/election.go",
    "raft/raft.go",
    "raft/replication.go",
};

/// The kit for MIT 6.5840.
pub const LAB: &[(&str, &str)] = embed! { "lab/":
    "go.mod" + ".txt",
    "main.go",
    "network.go",
    "storage.go",
    "labrpc/labrpc.go",
    "raft1/whitewater.go",
    "tester1/persister.go",
};

/// The adapter for hashicorp/raft.
pub const HASHICORP: &[(&str, &str)] = embed! { "hashicorp/":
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

/// The project file for [`HASHICORP`], with the library's known failures.
pub const HASHICORP_PROJECT: &str = include_str!("../languages/go/hashicorp/whitewater.toml");
