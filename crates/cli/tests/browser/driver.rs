//! A minimal WebDriver (JSON over HTTP) client that controls Chromium through chromedriver.
//!
//! Set `CHROMEDRIVER` to use a program other than `chromedriver`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

/// How long to wait for a page to become ready. Generous, because other tests load the machine.
const READY_TIMEOUT: Duration = Duration::from_secs(90);

/// The pause between two tests of readiness. Without it, the tests take a core from the page.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Chromium renders its address bar's popups in advance, even when headless. That is half the cost of a start.
const DISABLE_PRELOADING: &str = "--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,PreloadTopChromeWebUI,\
                                  SpareRendererForSitePerProcess";

/// A browser with one window, closed on drop.
pub(crate) struct Browser {
    driver: Child,
    /// The stdout of chromedriver, kept open because chromedriver exits if the pipe is closed.
    _stdout: BufReader<ChildStdout>,
    port: u16,
    session_id: String,
    /// Holds the profile and the sockets, which Chromium and a killed chromedriver leave behind.
    _temp_dir: tempfile::TempDir,
}

impl Browser {
    /// Starts a browser with the given window size, in light or dark mode.
    pub(crate) fn open(width: u32, height: u32, dark_mode: bool) -> Self {
        let driver_program = std::env::var("CHROMEDRIVER").unwrap_or_else(|_| "chromedriver".to_owned());
        // Not in the target folder, because the path of a socket is limited to about 100 bytes.
        let temp_dir = tempfile::tempdir().expect("the temporary folder is writable");
        let driver = Command::new(&driver_program)
            .arg("--port=0")
            .env("TMPDIR", temp_dir.path())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn();
        let mut driver = driver.unwrap_or_else(|error| panic!("{driver_program} does not start: {error}"));
        let mut output = BufReader::new(driver.stdout.take().expect("its output is piped"));
        let port = read_port(&mut output);
        let mut browser =
            Self { driver, _stdout: output, port, session_id: String::new(), _temp_dir: temp_dir };
        let color_scheme_arg = format!("--blink-settings=preferredColorScheme={}", u8::from(!dark_mode));
        let window_size_arg = format!("--window-size={width},{height}");
        let args = [
            "--headless",
            "--no-sandbox",
            "--disable-dev-shm-usage",
            "--disable-gpu",
            "--hide-scrollbars",
            DISABLE_PRELOADING,
            &window_size_arg,
            &color_scheme_arg,
        ];
        let capabilities = json!({ "browserName": "chrome", "goog:chromeOptions": { "args": args } });
        let response = browser.send_request(
            "POST",
            "/session",
            &json!({ "capabilities": { "alwaysMatch": capabilities } }),
        );
        browser.session_id = response["sessionId"].as_str().expect("a session has an id").to_owned();
        browser
    }

    /// Sets the exact size of the page, which `open` cannot: a window has a frame and a minimum width.
    pub(crate) fn set_viewport(&self, width: u32, height: u32, is_phone: bool) {
        let params = json!({ "width": width, "height": height, "deviceScaleFactor": 1, "mobile": is_phone });
        let command = json!({ "cmd": "Emulation.setDeviceMetricsOverride", "params": params });
        self.send_request("POST", &self.session_path("goog/cdp/execute"), &command);
    }

    /// Opens an HTML file, waits until the page is drawn, and returns the elapsed time.
    pub(crate) fn visit(&self, file: &Path) -> Duration {
        self.visit_url(&format!("file://{}", file.display()))
    }

    /// Opens `url`, waits until the page is drawn, and returns the elapsed time.
    pub(crate) fn visit_url(&self, url: &str) -> Duration {
        self.navigate(&json!({ "url": "about:blank" }));
        let start = Instant::now();
        self.navigate(&json!({ "url": url }));
        self.wait_until_ready();
        start.elapsed()
    }

    /// Follows `url` from the current page, as if it were pasted into the address bar.
    pub(crate) fn paste_url(&self, url: &str) {
        self.navigate(&json!({ "url": url }));
        self.wait_for_paint();
        self.wait_until_ready();
    }

    /// Presses the browser's `back`, `forward` or `refresh` button.
    pub(crate) fn press_browser_button(&self, name: &str) {
        self.send_request("POST", &self.session_path(name), &json!({}));
        self.wait_for_paint();
        self.wait_until_ready();
    }

    /// Waits until the page sets its `data-ready` flag, after loading or after handling a user action.
    pub(crate) fn wait_until_ready(&self) {
        let start = Instant::now();
        while self.eval("return document.documentElement.dataset.ready || ''") != "yes" {
            let has_failed = self.eval("return document.documentElement.dataset.ready === 'no'") == true;
            let error = self.eval("return document.getElementById('trouble')?.textContent");
            assert!(!has_failed && start.elapsed() < READY_TIMEOUT, "the page is not ready: {error}");
            std::thread::sleep(POLL_INTERVAL);
        }
        self.wait_for_paint();
    }

    /// Evaluates a script and returns its result.
    pub(crate) fn eval(&self, script: &str) -> Value {
        self.send_request(
            "POST",
            &self.session_path("execute/sync"),
            &json!({ "script": script, "args": [] }),
        )
    }

    /// Evaluates a script and returns its result as a string.
    pub(crate) fn eval_text(&self, script: &str) -> String {
        let value = self.eval(script);
        value.as_str().map_or_else(|| value.to_string(), str::to_owned)
    }

    /// Waits two animation frames, so that pending changes are drawn.
    pub(crate) fn wait_for_paint(&self) {
        self.eval_async(
            "const done = arguments[0]; requestAnimationFrame(() => requestAnimationFrame(() => done()))",
        );
    }

    /// Runs an asynchronous script and waits until it calls its completion callback.
    pub(crate) fn eval_async(&self, script: &str) {
        self.send_request(
            "POST",
            &self.session_path("execute/async"),
            &json!({ "script": script, "args": [] }),
        );
    }

    /// Presses and releases a key.
    pub(crate) fn press_key(&self, key: &str) {
        let actions = json!([{ "type": "keyDown", "value": key }, { "type": "keyUp", "value": key }]);
        let key_input = json!({ "actions": [{ "type": "key", "id": "keys", "actions": actions }] });
        self.send_request("POST", &self.session_path("actions"), &key_input);
        self.wait_for_paint();
    }

    /// Clicks the centre of the first element that matches `selector`.
    pub(crate) fn click(&self, selector: &str) {
        let locator = json!({ "using": "css selector", "value": selector });
        let element = self.send_request("POST", &self.session_path("element"), &locator);
        let id = element.as_object().and_then(|element| element.values().next()?.as_str().map(str::to_owned));
        let id = id.expect("an element has an id");
        self.send_request("POST", &self.session_path(&format!("element/{id}/click")), &json!({}));
        self.wait_for_paint();
    }

    /// Clicks at the given window coordinates.
    pub(crate) fn click_at(&self, x: f64, y: f64) {
        self.press_pointer("mouse", x, y);
    }

    /// Drags the mouse horizontally between two window coordinates.
    pub(crate) fn drag(&self, from_x: f64, to_x: f64, y: f64) {
        let actions = json!([
            { "type": "pointerMove", "x": from_x.round(), "y": y.round() },
            { "type": "pointerDown", "button": 0 },
            { "type": "pointerMove", "x": to_x.round(), "y": y.round() },
            { "type": "pointerUp", "button": 0 },
        ]);
        let pointer_input = json!({ "actions": [{ "type": "pointer", "id": "mouse", "actions": actions }] });
        self.send_request("POST", &self.session_path("actions"), &pointer_input);
        self.wait_for_paint();
    }

    /// Presses and releases a pointer, `mouse` or `touch`, at the given window coordinates.
    pub(crate) fn press_pointer(&self, pointer_type: &str, x: f64, y: f64) {
        let actions = json!([
            { "type": "pointerMove", "x": x.round(), "y": y.round() },
            { "type": "pointerDown", "button": 0 },
            { "type": "pointerUp", "button": 0 },
        ]);
        let parameters = json!({ "pointerType": pointer_type });
        let pointer_input = json!({ "actions": [{ "type": "pointer", "id": pointer_type, "parameters": parameters, "actions": actions }] });
        self.send_request("POST", &self.session_path("actions"), &pointer_input);
        self.wait_for_paint();
    }

    /// Saves a screenshot of the window to `file`.
    pub(crate) fn screenshot(&self, file: &Path) {
        let response = self.send_request("GET", &self.session_path("screenshot"), &Value::Null);
        let bytes = STANDARD.decode(response.as_str().unwrap()).unwrap();
        std::fs::write(file, bytes).unwrap();
    }

    fn navigate(&self, body: &Value) {
        self.send_request("POST", &self.session_path("url"), body);
    }

    fn session_path(&self, endpoint: &str) -> String {
        format!("/session/{}/{endpoint}", self.session_id)
    }

    fn send_request(&self, method: &str, path: &str, body: &Value) -> Value {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let mut stream = TcpStream::connect(("127.0.0.1", self.port)).unwrap();
        let content_length = body.len();
        let headers = format!(
            "{method} {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\nContent-Length: {content_length}"
        );
        write!(stream, "{headers}\r\nContent-Type: application/json\r\n\r\n{body}").unwrap();
        let response = read_body(BufReader::new(stream));
        let response: Value = serde_json::from_slice(&response).unwrap();
        assert!(response["value"]["error"].is_null(), "{method} {path} {body}: {}", response["value"]);
        response["value"].clone()
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        // Chromium must exit before its folder is removed, even after a failed test. The request has its own
        // thread, because a second panic on this one would abort the process.
        let close = || self.send_request("DELETE", &format!("/session/{}", self.session_id), &Value::Null);
        let _ = std::thread::scope(|scope| scope.spawn(close).join());
        let _ = self.driver.kill();
        let _ = self.driver.wait();
    }
}

/// Reads an HTTP response and returns its body.
fn read_body(mut response: impl BufRead) -> Vec<u8> {
    let mut content_length = 0;
    loop {
        let mut line = String::new();
        response.read_line(&mut line).unwrap();
        match line.to_ascii_lowercase().trim().split_once(':') {
            Some(("content-length", value)) => content_length = value.trim().parse().unwrap(),
            None if line.trim().is_empty() => break,
            Some(_) | None => {}
        }
    }
    let mut body = vec![0; content_length];
    response.read_exact(&mut body).unwrap();
    body
}

/// Reads the listening port from the driver's startup output.
fn read_port(output: &mut impl BufRead) -> u16 {
    let port = output.lines().map_while(Result::ok).find_map(|line| {
        let (_, port) = line.split_once("started successfully on port ")?;
        port.trim_end_matches('.').parse().ok()
    });
    port.expect("a driver says on which port it listens")
}
