//! Compiles the C files in `src` with `cc`, packs them with `ar`, and links the installed library.

use std::env;
use std::path::PathBuf;
use std::process::Command;

fn main() {
    if env::var_os("CARGO_FEATURE_INSTALLED").is_none() {
        return;
    }
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("cargo names a folder"));
    let mut packer = Command::new("ar");
    packer.arg("crs").arg(out.join("libserver.a"));
    for part in ["heap", "words", "server"] {
        let object = out.join(part).with_extension("o");
        let mut compiler = Command::new("cc");
        compiler.args(["-std=c11", "-O2", "-g", "-Wall", "-Wextra", "-pthread", "-c", "-o"]).arg(&object);
        let no_library = "check that libraft is installed. On Debian: apt-get install libraft-dev";
        run(compiler.arg(format!("src/{part}.c")), no_library);
        packer.arg(object);
    }
    run(&mut packer, "cannot archive the object files");

    println!("cargo:rustc-link-search=native={}", out.display());
    println!("cargo:rustc-link-lib=static=server");
    println!("cargo:rustc-link-lib=dylib=raft");
    println!("cargo:rerun-if-changed=src");
}

fn run(command: &mut Command, if_it_fails: &str) {
    let status = command.status().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    assert!(status.success(), "{command:?} failed: {if_it_fails}");
}
