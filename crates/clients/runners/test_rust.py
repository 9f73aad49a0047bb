COUNTER = """struct Counter(u8);

impl Counter {
    fn apply(&mut self) {
        self.0 = self.0.wrapping_add(1);
    }
    fn restore(&mut self, total: u8) {
        self.0 = total;
    }
}

fn main() {}
"""
TEST = "src/whitewater_machine_test.rs"


def test_private_machine_fails_cargo_test_and_stops_in_gdb(repository, require):
    require("cargo")
    require("gdb")
    repository.write("Cargo.toml", '[package]\nname = "counter"\nedition = "2021"\n\n[workspace]\n')
    repository.write("src/main.rs", COUNTER)
    repository.changes()
    repository.run("whitewater new .")
    assert repository.changes() == ["Cargo.toml", "src/main.rs", TEST]
    calls = ["self.0.apply()", "vec![self.0.0].into()", "Ok(self.0.restore(data[0]))"]
    repository.complete(TEST, "Self(Counter(0))", "vec![1]", *calls, "self.0.0")
    repository.edit("Cargo.toml", "[workspace]", "[workspace]\n[profile.dev.package.counter]\ndebug = true")
    assert "PASSED state machine" in repository.run("cargo test -- --nocapture")
    assert "install Whitewater's wheel" in repository.run("cargo test", 101, WHITEWATER="missing")
    repository.edit("src/main.rs", "self.0 = total", "self.0 = total / 2")
    replay = repository.replay_command(repository.run("cargo test", 101))
    typed = "break main.rs:8\nrun\nprint total\nkill\nquit\n"
    assert "$1 = 1" in repository.run(replay, 101, typed=typed, WHITEWATER_ARGS="--debugger gdb")


def test_unfinished_tests_compile_in_unusual_places(repository, require):
    require("cargo")
    repository.write("Cargo.toml", '[package]\nname = "places"\nedition = "2021"\n\n[workspace]\n')
    repository.write("src/lib.rs", '#![no_std]\n#![deny(warnings)]\n#[path = "other.rs"]\nmod moved;\n')
    repository.write("src/other.rs", "")
    repository.write("src/bin/server.rs", COUNTER)
    repository.run("whitewater new src/bin/server.rs")
    repository.run("whitewater new src/other.rs --kit store")
    repository.run("cargo test --no-run --all-targets")
