//! Embeds the line protocol reference and the Python, Go and Java files that `whitewater new` writes,
//! so that an installed command needs no checkout. Each list holds `(path, contents)`, with paths relative
//! to the new project.

/// The line protocol reference, in Markdown.
pub const PROTOCOL: &str = include_str!("../protocol.md");

/// The state machine protocol reference, in Markdown.
pub const MACHINE_PROTOCOL: &str = include_str!("../machine-protocol.md");

/// The log store protocol reference, in Markdown.
pub const STORE_PROTOCOL: &str = include_str!("../store-protocol.md");

/// The Python client library, and a skeleton Raft implementation for the user to complete.
pub const PYTHON: &[(&str, &str)] = &[
    ("raft.py", include_str!("../python/skeleton.py")),
    ("whitewater.py", include_str!("../python/whitewater.py")),
];

macro_rules! embed {
    ($folder:literal: $($path:literal $(+ $suffix:literal)?,)*) => {
        &[$(($path, include_str!(concat!("../", $folder, $path $(, $suffix)?))),)*]
    };
}

/// The Go client library, its package for testing code that uses goroutines, and the `simbuild`
/// build tool.
pub const GO_CLIENT: &[(&str, &str)] = embed! { "go/":
    "whitewater/go.mod",
    "whitewater/chunks.go",
    "whitewater/config.go",
    "whitewater/effects.go",
    "whitewater/hangs.go",
    "whitewater/hangs_patched.go",
    "whitewater/members.go",
    "whitewater/node.go",
    "whitewater/pipe_linux.go",
    "whitewater/pipe_other.go",
    "whitewater/read.go",
    "whitewater/read_frequent.go",
    "whitewater/references.go",
    "whitewater/rpc.go",
    "whitewater/rpc_packed.go",
    "whitewater/run.go",
    "whitewater/show.go",
    "whitewater/storage.go",
    "whitewater/tasks.go",
    "whitewater/write.go",
    "whitewater/goroutines/measure.go",
    "whitewater/goroutines/portable.go",
    "whitewater/goroutines/process.go",
    "whitewater/goroutines/rehearsal.go",
    "whitewater/goroutines/rpc.go",
    "whitewater/goroutines/run.go",
    "whitewater/goroutines/runtime_patched.go",
    "whitewater/goroutines/stacks.go",
    "whitewater/goroutines/storage.go",
    "whitewater/internal/kit/choices.go",
    "whitewater/internal/kit/copy.go",
    "whitewater/internal/kit/gob_patched.go",
    "whitewater/internal/kit/inspection.go",
    "whitewater/internal/kit/log.go",
    "whitewater/internal/kit/messages.go",
    "whitewater/internal/kit/names.go",
    "whitewater/internal/kit/network.go",
    "whitewater/internal/kit/portable.go",
    "whitewater/internal/kit/server.go",
    "whitewater/internal/kit/service.go",
    "whitewater/internal/kit/snapshots.go",
    "whitewater/internal/kit/storage.go",
    "whitewater/lab/apply.go",
    "whitewater/lab/hooks.go",
    "whitewater/lab/lab.go",
    "whitewater/netrpc/files.go",
    "whitewater/netrpc/hooks_patched.go",
    "whitewater/netrpc/netrpc.go",
    "whitewater/netrpc/network.go",
    "whitewater/netrpc/servers.go",
    "whitewater/netrpc/storage.go",
    "whitewater/simbuild/client.go",
    "whitewater/simbuild/lab.go",
    "whitewater/simbuild/main.go",
    "whitewater/simbuild/network.go",
    "whitewater/simbuild/patches.go",
    "whitewater/simbuild/toolchain.go",
    "whitewater/simbuild/overlay/gob.go.txt",
    "whitewater/simbuild/overlay/maps.go.txt",
    "whitewater/simbuild/overlay/net.go.txt",
    "whitewater/simbuild/overlay/os.go.txt",
    "whitewater/simbuild/overlay/rpc.go.txt",
    "whitewater/simbuild/overlay/runtime.go.txt",
    "whitewater/simbuild/overlay/tester.go.txt",
};

/// A starter Raft implementation in Go that uses goroutines, and its adapter to the simulator.
pub const GO_STARTER: &[(&str, &str)] = embed! { "go/starter/":
    "go.mod" + ".txt",
    "main.go",
    "raft/election.go",
    "raft/raft.go",
    "raft/replication.go",
};

/// The template of the test for a solution of MIT's Raft lab.
pub const GO_LAB: &[(&str, &str)] = embed! { "go/lab/": "whitewater_raft_test.go" + ".txt", };

/// The adapter for hashicorp/raft.
pub const GO_HASHICORP: &[(&str, &str)] = embed! { "go/hashicorp/":
    "go.mod" + ".txt",
    "build.sh",
    "entries.go",
    "fsm.go",
    "habits.go",
    "leadership.go",
    "main.go",
    "pipeline.go",
    "portable.go",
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

/// What the Java clients share.
pub const JAVA_SHARED: &[(&str, &str)] = embed! { "java/":
    "whitewater/Fields.java",
    "whitewater/JsonReader.java",
    "whitewater/JsonWriter.java",
    "whitewater/Stacks.java",
};

/// The Java client for Rafts.
pub const JAVA_CLIENT: &[(&str, &str)] = embed! { "java/":
    "whitewater/Change.java",
    "whitewater/Chunks.java",
    "whitewater/Entry.java",
    "whitewater/Members.java",
    "whitewater/Metadata.java",
    "whitewater/Node.java",
    "whitewater/Output.java",
    "whitewater/Program.java",
    "whitewater/References.java",
    "whitewater/Response.java",
    "whitewater/Role.java",
    "whitewater/Run.java",
    "whitewater/Scheduler.java",
    "whitewater/Session.java",
    "whitewater/Snapshot.java",
    "whitewater/Start.java",
    "whitewater/State.java",
    "whitewater/Task.java",
    "whitewater/TransferOutcome.java",
    "whitewater/Write.java",
    "whitewater/package-info.java",
};

/// A small Raft implementation in Java, with snapshots.
pub const JAVA_STARTER: &[(&str, &str)] = embed! { "java/":
    "Log.java",
    "Message.java",
    "Raft.java",
};

/// The Java client for state machines.
pub const JAVA_MACHINE_CLIENT: &[(&str, &str)] = embed! { "java/machine/":
    "whitewater/CallingMethod.java",
    "whitewater/Calls.java",
    "whitewater/Contents.java",
    "whitewater/Definition.java",
    "whitewater/Dump.java",
    "whitewater/Env.java",
    "whitewater/Folders.java",
    "whitewater/JavaCommand.java",
    "whitewater/Machine.java",
    "whitewater/MachineCheck.java",
    "whitewater/MachineRandom.java",
    "whitewater/MachineServer.java",
    "whitewater/MicroRaft.java",
    "whitewater/Misuse.java",
    "whitewater/ObjectDecoder.java",
    "whitewater/ObjectEncoder.java",
    "whitewater/Omission.java",
    "whitewater/Reflection.java",
    "whitewater/Replica.java",
    "whitewater/SnapshotStreams.java",
};

/// What the test of a Java state machine needs.
pub const JAVA_MACHINE_PARTS: &[&[(&str, &str)]] = &[JAVA_SHARED, JAVA_MACHINE_CLIENT];

/// A small state machine in Java, and its test.
pub const JAVA_MACHINE_STARTER: &[(&str, &str)] =
    embed! { "java/machine/starter/": "Bank.java", "BankCheck.java", };

/// The template of a JUnit test for any state machine.
pub const JAVA_MACHINE_TEST: &str = include_str!("../java/machine/templates/plain.java.txt");

/// The template of a JUnit test for a state machine of MicroRaft.
pub const JAVA_MICRORAFT_TEST: &str = include_str!("../java/machine/templates/microraft.java.txt");

/// The Go client for state machines.
pub const GO_MACHINE_CLIENT: &[(&str, &str)] = embed! { "go/":
    "whitewater/internal/program/program.go",
    "whitewater/internal/program/stack.go",
    "whitewater/internal/program/stdout_other.go",
    "whitewater/internal/program/stdout_unix.go",
    "whitewater/machine/awkward.go",
    "whitewater/machine/copy.go",
    "whitewater/machine/crash.go",
    "whitewater/machine/decode.go",
    "whitewater/machine/dragonboat/api.go",
    "whitewater/machine/dragonboat/dragonboat.go",
    "whitewater/machine/dragonboat/errors.go",
    "whitewater/machine/dragonboat/files.go",
    "whitewater/machine/dragonboat/node.go",
    "whitewater/machine/dragonboat/snapshot.go",
    "whitewater/machine/internal/dump/codec.go",
    "whitewater/machine/internal/dump/dump.go",
    "whitewater/machine/internal/dump/maps.go",
    "whitewater/machine/internal/dump/omit.go",
    "whitewater/machine/internal/dump/path.go",
    "whitewater/machine/internal/dump/scalars.go",
    "whitewater/machine/internal/dump/standard.go",
    "whitewater/machine/internal/dump/trees.go",
    "whitewater/machine/machine.go",
    "whitewater/machine/process.go",
    "whitewater/machine/protocol.go",
    "whitewater/machine/random.go",
    "whitewater/machine/replica.go",
    "whitewater/machine/saved_calls.go",
    "whitewater/machine/scheduler_real.go",
    "whitewater/machine/scheduler_sim.go",
    "whitewater/machine/server.go",
    "whitewater/machine/stack.go",
    "whitewater/machine/streams.go",
};

/// The adapter for the state machines of hashicorp/raft. Its source is outside the Go module, which must
/// build without that library.
pub const GO_MACHINE_HASHICORP: &[(&str, &str)] = &[
    ("whitewater/machine/hashicorp/hashicorp.go", include_str!("../go/machine/hashicorp/hashicorp.go")),
    ("whitewater/machine/hashicorp/snapshot.go", include_str!("../go/machine/hashicorp/snapshot.go")),
];

/// A small state machine in Go, and its test.
pub const GO_MACHINE_STARTER: &[(&str, &str)] = embed! { "go/machine/starter/":
    "go.mod" + ".txt",
    "build.sh",
    "fsm.go",
    "machine_test.go",
};

/// The lines of `whitewater.toml` for [`GO_MACHINE_STARTER`].
pub const GO_MACHINE_PROJECT: &str = include_str!("../go/machine/starter/whitewater.toml.txt");

/// The Python client for state machines.
pub const PYTHON_MACHINE_CLIENT: &[(&str, &str)] = embed! { "python/":
    "whitewater_machine/__init__.py",
    "whitewater_machine/calls.py",
    "whitewater_machine/clock.py",
    "whitewater_machine/commands.py",
    "whitewater_machine/consumer.py",
    "whitewater_machine/crashes.py",
    "whitewater_machine/dump.py",
    "whitewater_machine/env.py",
    "whitewater_machine/errors.py",
    "whitewater_machine/host.py",
    "whitewater_machine/lazy_imports.py",
    "whitewater_machine/patching.py",
    "whitewater_machine/plain.py",
    "whitewater_machine/randomness.py",
    "whitewater_machine/saved_calls.py",
    "whitewater_machine/server.py",
    "whitewater_machine/shapes.py",
    "whitewater_machine/snapshots.py",
    "whitewater_machine/sqlite_clock.py",
    "whitewater_machine/syncobj.py",
    "whitewater_machine/tables.py",
};

/// A small state machine in Python, and its test.
pub const PYTHON_MACHINE_STARTER: &[(&str, &str)] = embed! { "python/machine/starter/":
    "bank.py",
    "machine_check.py",
};

/// The Go client for log stores.
pub const GO_STORE_CLIENT: &[(&str, &str)] = embed! { "go/":
    "whitewater/store/parts.go",
    "whitewater/store/protocol.go",
    "whitewater/store/server.go",
    "whitewater/store/store.go",
};

/// The adapter for the stores of hashicorp/raft. Its source is outside the Go module, which must build
/// without that library.
pub const GO_STORE_HASHICORP: &[(&str, &str)] = &[
    ("whitewater/store/hashicorp/commit.go", include_str!("../go/store/hashicorp/commit.go")),
    ("whitewater/store/hashicorp/hashicorp.go", include_str!("../go/store/hashicorp/hashicorp.go")),
    ("whitewater/store/hashicorp/log.go", include_str!("../go/store/hashicorp/log.go")),
    ("whitewater/store/hashicorp/node.go", include_str!("../go/store/hashicorp/node.go")),
    ("whitewater/store/hashicorp/snapshot.go", include_str!("../go/store/hashicorp/snapshot.go")),
    ("whitewater/store/hashicorp/stable.go", include_str!("../go/store/hashicorp/stable.go")),
];

/// A small log store in Go, and its test.
pub const GO_STORE_STARTER: &[(&str, &str)] = embed! { "go/store/starter/":
    "go.mod" + ".txt",
    "store_test.go",
    "wal.go",
};

/// The lines of `whitewater.toml` for [`GO_STORE_STARTER`].
pub const GO_STORE_PROJECT: &str = include_str!("../go/store/starter/whitewater.toml.txt");

/// The Python client for log stores.
pub const PYTHON_STORE_CLIENT: &[(&str, &str)] = embed! { "python/":
    "whitewater_store/__init__.py",
    "whitewater_store/errors.py",
    "whitewater_store/host.py",
    "whitewater_store/server.py",
    "whitewater_store/store.py",
};

/// A small log store in Python, and its test.
pub const PYTHON_STORE_STARTER: &[(&str, &str)] = embed! { "python/store/starter/":
    "store_check.py",
    "wal.py",
};

/// The Python module that simulates the clock and the random numbers of a wrapped library.
pub const PYTHON_SIMULATED: &[(&str, &str)] = embed! { "python/": "simulated.py", };

/// The Python module that runs Whitewater from a test of pytest or unittest.
pub const PYTHON_TESTING: &[(&str, &str)] = embed! { "python/": "whitewater_testing.py", };

/// All parts of the Go client.
pub const GO_PARTS: &[&[(&str, &str)]] =
    &[GO_CLIENT, GO_MACHINE_CLIENT, GO_MACHINE_HASHICORP, GO_STORE_CLIENT, GO_STORE_HASHICORP];

/// The Go test that runs the Whitewater tests of its package. Its package is named `launcher`.
pub const GO_LAUNCHER: &str = include_str!("../go/launcher/whitewater_test.go");

/// The C client.
pub const C_CLIENT: &[(&str, &str)] = embed! { "c/": "whitewater.h", "whitewater_events.h", };

/// The C header for wrapping a library.
pub const C_LIBRARY: &[(&str, &str)] = embed! { "c/": "whitewater_library.h", };

/// One line for each file that a client has ever had: its path, and the CRC-32 of each of its versions.
pub const CHECKSUMS: &str = include_str!("checksums.txt");
