//! Tests of reading history files and checking them for linearizability.

use whitewater_report::history_import::{CheckResult, ImportedHistory, Report};

const BUDGET: u64 = 100_000;
const PASSED: &str = r#""result":"held""#;
const FAILED: &str = r#""result":"violated""#;
const EMPTY: &str = r#""result":"empty""#;

/// Reads and checks a history. Returns the result as JSON, or the parse error message.
fn check_history(text: &str) -> String {
    match ImportedHistory::read(text) {
        Ok(history) => {
            Report { file: "", history: &history, judged: &history.check(BUDGET), budget: BUDGET }.line(0)
        }
        Err(error) => error.message,
    }
}

#[track_caller]
fn assert_result(text: &str, expected: &str) {
    let result = check_history(text);
    assert!(result.contains(expected), "{text:.2000}\nexpected: {expected}\nfound: {result}");
}

/// Formats sequential operations, given as `F VALUE` or `F VALUE > TYPE VALUE` and separated by `; `.
fn events(script: &str, event: impl Fn(usize, &str, &str, &str) -> String) -> String {
    let operation = |(process, operation): (usize, &str)| {
        let (f, rest) = operation.split_once(' ').expect("it has a value");
        let (value, end) = rest.split_once(" > ").unwrap_or((rest, ""));
        let (kind, result) = end.split_once(' ').unwrap_or(("ok", value));
        event(process, "invoke", f, value) + "\n" + &event(process, kind, f, result) + "\n"
    };
    script.split("; ").enumerate().map(operation).collect()
}

fn edn(script: &str) -> String {
    events(script, |p, kind, f, value| format!("{{:process {p}, :type :{kind}, :f :{f}, :value {value}}}"))
}

fn log(prefix: &str, script: &str) -> String {
    events(script, |p, kind, f, value| format!("{prefix}{p}\t:{kind}\t:{f}\t{value}"))
}

fn json(script: &str) -> String {
    let lines = events(script, |p, kind, f, v| {
        format!(r#"{{"process":"c{p}","type":"{kind}","f":"{f}","value":{v}}}"#)
    });
    lines.replace("nil", "null")
}

/// Sequential operations in the native format, given as `OPERATION FIELDS` with `'` for quotes.
fn native(script: &str) -> String {
    let line = |(n, operation): (usize, &str)| {
        let (name, fields) = operation.split_once(' ').unwrap_or((operation, "'client':1"));
        let times = format!("'invoked_ns':{},'answered_ns':{}", 2 * n, 2 * n + 1);
        format!("{{'line':'operation','operation':'{name}','key':'x',{times},{fields}}}\n")
    };
    let lines: String = script.split("; ").enumerate().map(line).collect();
    format!("{{'format':'whitewater/history','version':1,'line':'header'}}\n{lines}").replace('\'', "\"")
}

#[test]
fn all_jepsen_formats_give_the_same_result() {
    let table = [
        ("write 1; cas [1,2]; read nil > ok 2", PASSED),
        ("write 1; write 2; read nil > ok 1", FAILED),
        ("write 1 > fail 1; read nil > ok 1", FAILED),
        (r#"write 1 > info "timeout"; read nil; read nil > ok 1"#, PASSED),
        (r#"write 1; read nil > ok "1""#, FAILED),
        ("write 1; delete nil; read nil", PASSED),
        ("write 1; delete nil; read nil > ok 1", FAILED),
        (r#"get nil > ok ""; append "a "; append "é"; get nil > ok "a \u00e9""#, PASSED),
        (r#"append "a"; append "b"; get nil > ok "ba""#, FAILED),
        (r#"append "a" > info nil; get nil > ok "aa""#, FAILED),
        (r#"append "a"; put ""; get nil"#, FAILED),
        ("read nil > ok []; append 1; append 2; read nil > ok [1,2]", PASSED),
        ("append 1; append 2; read nil > ok [12]", FAILED),
        ("append 1; read nil > ok 1", "is not a list"),
        ("write nil > ok 5; read nil > ok 5", PASSED),
        ("write nil > ok 5; read nil", FAILED),
        ("write nil > ok 5; write nil > info nil", "writes is unknown"),
        ("write nil > info 5; read nil > ok 5", "writes is unknown"),
        ("write 4 > ok 5", "the value 5 differs"),
        ("delete 4", "takes no value"),
        ("write [1,7]; write [2,8]; read [1,nil] > ok [1,7]; read nil > fail nil", PASSED),
        ("write [1,7]; read [2,nil]; read nil > ok [1,nil]", FAILED),
        ("write [1,7]; read [1,nil] > ok [2,7]", "the key 2 differs"),
        ("write [1,7]; read [1,nil] > ok 7", "expected a [key value] pair"),
        ("read [1,nil]; read nil", "has no key"),
        (r#"write [1,7]; read ["1",nil]"#, "are different keys"),
        ("write 1 > fail 1", "failed operations, which had no effect: 1"),
        ("write 1 > fail 1", EMPTY),
        ("write 1; read nil > info nil", "no operation returned a value"),
    ];
    for (script, expected) in table {
        for text in [
            edn(script),
            format!("; a comment\n#history [{}]", edn(script).replace('{', "#jepsen.history.Op{")),
            json(script),
            format!("\u{feff}// a comment\n[\n{}]", json(script).replace('}', "\n},")),
            log("", script).replace('\n', "\r"),
            log("INFO  jepsen.util - ", script).replace('\t', "   ").replace('\n', "\r\n"),
            format!(
                "[main] Setting up\n{}",
                log("10:00:00,000{GMT}\tINFO\t[worker 1] jepsen.util: ", script)
            ),
        ] {
            assert_result(&text, expected);
        }
    }
}

#[test]
fn jepsen_events_are_never_silently_dropped() {
    let stale = edn("write 1; read nil");
    for process in [":b", "\"b\"", "1.0", "[1 :a]", "99999999999999999999", ":nemesis"] {
        assert_result(&stale.replace(":process 1", &format!(":process {process}")), FAILED);
    }
    for (from, to, expected) in [
        (":process 1", ":thread 1", "`process` is missing"),
        (":value 1", ":val 1", "writes is unknown"),
        (":value nil", ":result 1", "has no `value`"),
        (":value 1", ":value 1 :key 3", "has no key"),
        (":value 1", ":value 1 :k 3", "unknown fields, ignored: `k`"),
        (":ok, :f :read", ":ok, :f :write", "`:f` :write differs"),
        (":ok, :f :write", ":info, :f :kill", "`:f` :kill differs"),
        (":invoke, :f :write", ":info, :f :write", "no pending invocation"),
        ("{:process 1, :type :ok", "; ", "still pending at the end of the file"),
        ("nil}", "nil} {:process :nemesis, :type :info, :f :kill}", "non-client events, skipped: 2"),
    ] {
        assert_result(&stale.replace(from, to), expected);
    }
    assert_result(&edn("read nil :time 9; write 1 :time 3"), "by `:time`, this precedes line 1");
    assert_result(&edn("read nil :index 9; write 1 :index 3"), "by `:index`");
    assert_result(&edn("read nil :time 1 > ok nil :time 4; write 1 :time 3"), "judged in file order");
    assert_result(&edn("write #a 1; read nil > ok #b 1"), FAILED);
}

#[test]
fn malformed_jepsen_log_line_is_an_error() {
    let prefix = "INFO jepsen.util - ";
    for (last_line, expected) in [
        ("1", "malformed"),
        ("1 :o", "malformed"),
        ("1 ok read 3", "malformed"),
        ("1 :okay :read 3", "malformed"),
        (":ok :read 3", "malformed"),
        ("1 :ok :read", "expected a value, found the end of the input"),
        ("1 :ok :read a b", "unexpected text"),
        ("1 :info :read nil 2 :invoke :read nil", "two events"),
        ("1 :ok :read 3\n2 :invoke :read nil", "logger prefix"),
        ("1 :info :read nil\tunbalanced \"[", PASSED),
        (":nemesis :info :start \"cut [", PASSED),
        ("3 retries left", "log lines without an event, skipped: 1 (line 4)"),
    ] {
        assert_result(
            &format!("{}{prefix}1 :invoke :read nil\n{prefix}{last_line}", log(prefix, "read nil")),
            expected,
        );
    }
    assert_result("process,type,f,value\n0,invoke,read,", "known format");
}

#[test]
fn native_format_supports_strings_appends_and_deletes() {
    for (script, expected) in [
        ("put 'value':'7'; get 'result':7; delete; get 'result':0", PASSED),
        ("put 'value':7; delete; get 'result':null", PASSED),
        ("put 'value':'a'; delete; get 'result':'a'", FAILED),
        ("put 'value':'007'; get 'result':'7'", FAILED),
        ("put 'value':0; get 'result':null", FAILED),
        ("append 'value':'1'; append 'value':'2'; get 'result':'12'", PASSED),
        ("append 'value':'a'; append 'value':'b','result':'b'", FAILED),
        ("append 'value':1,'result':1; append 'value':0,'result':11400714819323198485", PASSED),
        ("compare_and_set 'expected':null,'value':'a','result':null; get 'result':'a'", PASSED),
        ("compare_and_set 'expected':'b','value':'a','result':null; get 'result':'a'", FAILED),
        ("compare_and_set 'expected':0,'value':1,'result':true", "`result` is true"),
        ("put 'value':7,'result':7", "`result` is 7"),
        ("put 'value':7,'expected':3", "takes no `expected`"),
        ("put 'value':7,'ok':false; get 'result':7", "`ok` is false"),
        ("put 'value':7,'error':'timeout'; get 'result':0", "`error` is"),
        ("put 'value':7,'status':'ok'; get 'result':7", "unknown fields, ignored: `status`"),
    ] {
        assert_result(&native(script), expected);
    }
    let stale = native("put 'value':7; get 'result':0");
    assert_result(&stale.replacen("answered_ns", "end", 1), "unknown field `end`");
    assert_result(&stale.replacen("answered_ns", "answered_order", 1), "`answered_ns` is missing");
    assert_result(&stale.replacen("operation", "verdict", 1), "labelled `verdict`");
}

#[test]
fn deep_nesting_of_any_syntax_hits_the_depth_limit() {
    for opening in ["#_", "#_ ", "[", "(", "#{", "{:a ", "#tag ", "^", "{\"a\":"] {
        assert_result(&opening.repeat(200_000), "the limit is 64 levels");
    }
    assert_result(&("#_ 1 ".repeat(1_000) + &edn("read nil")), PASSED);
}

#[test]
fn corrupted_history_gives_a_result_or_an_in_bounds_error() {
    let script = r#"append "é\n"; cas ["a",nil] > info 1.5e1"#;
    for text in
        [edn(script), json(script), log("jepsen.util - ", script), native("append 'value':1,'result':1")]
    {
        for (offset, c) in text.char_indices() {
            let (before, after) = (&text[..offset], &text[offset + c.len_utf8()..]);
            let changed =
                ["", "#", "\\", "\"", "é", "(", ";", "-"].map(|new| format!("{before}{new}{after}"));
            for text in changed.iter().map(String::as_str).chain([before]) {
                match ImportedHistory::read(text) {
                    Ok(history) => assert!(!matches!(history.check(BUDGET), CheckResult::Undecided { .. })),
                    Err(error) => assert!(error.place.line <= text.lines().count() + 1, "{text}"),
                }
            }
        }
    }
}

#[test]
fn truncated_conflict_list_still_shows_offending_operation() {
    // Each read of 1 needs a write of its own, and there is one too few.
    let script = "write 1 > info 1; ".repeat(9) + &["write 2; read nil > ok 1"; 10].join("; ");
    let history = ImportedHistory::read(&edn(&script)).unwrap();
    let output =
        Report { file: "", history: &history, judged: &history.check(BUDGET), budget: BUDGET }.render();
    let text: String = output.spans().map(|(_, text)| text).collect();
    assert!(text.contains("8 earlier omitted; --format json lists all"), "{text}");
    assert!(text.contains("> line 57  process 28 get register, returned 1"), "{text}");
    assert_result(&edn(&script), r#""completion_line":58,"offending":true"#);
}
