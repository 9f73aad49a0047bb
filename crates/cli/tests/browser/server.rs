//! Serves a folder on loopback, because a `file://` page cannot start a web worker.

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};

/// The folder that `make playground` writes.
pub(crate) fn playground_dir() -> PathBuf {
    let site_dir = Path::new(env!("CARGO_TARGET_TMPDIR")).with_file_name("playground");
    assert!(site_dir.join("whitewater.wasm").exists(), "run `make playground` first");
    site_dir
}

/// Serves `folder` until the process exits, and returns its URL. The URL has a path prefix, as on
/// GitHub Pages.
pub(crate) fn serve(folder: &Path) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/site/", listener.local_addr().unwrap());
    let folder = folder.to_owned();
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let folder = folder.clone();
            std::thread::spawn(move || respond(&stream, &folder));
        }
    });
    url
}

fn respond(mut stream: &TcpStream, folder: &Path) -> Option<()> {
    let request_lines: Vec<String> =
        BufReader::new(stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    let file_name = request_lines
        .first()?
        .split(' ')
        .nth(1)?
        .strip_prefix("/site/")
        .filter(|file_name| !file_name.contains('/'))?;
    let file_name = if file_name.is_empty() { "index.html" } else { file_name };
    let content_type = match file_name.rsplit('.').next() {
        Some("html") => "text/html",
        Some("css") => "text/css",
        Some("js") => "text/javascript",
        _ => "application/octet-stream",
    };
    let body = std::fs::read(folder.join(file_name)).ok()?;
    write!(
        stream,
        "HTTP/1.0 200 OK\r\nContent-Type: {content_type}\r\nContent-Length: {}\r\n\r\n",
        body.len()
    )
    .ok()?;
    stream.write_all(&body).ok()
}
