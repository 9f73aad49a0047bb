//! Compiles the C files in `src` with `cc`, archives them with `ar`, and links the installed libraft.

use std::env;
use std::path::PathBuf;
use std::process::Command;

fn main() {
    if env::var_os("CARGO_FEATURE_INSTALLED").is_none() {
        return;
    }
    let out_dir = PathBuf::from(env::var_os("OUT_DIR").expect("cargo names a folder"));
    let mut archiver = Command::new("ar");
    archiver.arg("crs").arg(out_dir.join("libserver.a"));
    for file_stem in ["heap", "words", "server"] {
        let object_file = out_dir.join(file_stem).with_extension("o");
        let mut compiler = Command::new("cc");
        compiler
            .args(["-std=c23", "-O2", "-g", "-Wall", "-Wextra", "-pthread", "-c", "-o"])
            .arg(&object_file);
        let install_hint = "check that libraft is installed. On Debian: apt-get install libraft-dev";
        run_or_panic(compiler.arg(format!("src/{file_stem}.c")), install_hint);
        archiver.arg(object_file);
    }
    run_or_panic(&mut archiver, "cannot archive the object files");

    println!("cargo:rustc-link-search=native={}", out_dir.display());
    println!("cargo:rustc-link-lib=static=server");
    println!("cargo:rustc-link-lib=dylib=raft");
    println!("cargo:rerun-if-changed=src");
}

fn run_or_panic(command: &mut Command, failure_hint: &str) {
    let status = command.status().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    assert!(status.success(), "{command:?} failed: {failure_hint}");
}
