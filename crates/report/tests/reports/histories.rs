//! Tests of reading history files and checking them for linearizability.

use whitewater_report::history_import::{CheckResult, ImportedHistory, Report};

/// The maximum number of search steps that the linearizability checker may take per key.
const MAX_SEARCH_STEPS: u64 = 100_000;
const PASSED_RESULT_JSON: &str = r#""result":"held""#;
const FAILED_RESULT_JSON: &str = r#""result":"violated""#;
const EMPTY_RESULT_JSON: &str = r#""result":"empty""#;

/// Reads and checks a history. Returns the result as JSON, or the parse error message.
fn check_history(text: &str) -> String {
    match ImportedHistory::read(text) {
        Ok(history) => Report {
            file: "",
            history: &history,
            judged: &history.check(MAX_SEARCH_STEPS),
            budget: MAX_SEARCH_STEPS,
        }
        .line(0),
        Err(error) => error.message,
    }
}

#[track_caller]
fn assert_check_result_contains(text: &str, expected: &str) {
    let result = check_history(text);
    assert!(result.contains(expected), "{text:.2000}\nexpected: {expected}\nfound: {result}");
}

/// Formats a sequential Jepsen history, with an invocation and a completion event for each operation.
/// `operations` separates operations with `; `. Each is `FUNCTION VALUE`, which completes with `ok` and
/// the same value, or `FUNCTION VALUE > COMPLETION_TYPE RESULT`.
fn format_events(operations: &str, format_event: impl Fn(usize, &str, &str, &str) -> String) -> String {
    let format_operation = |(process, operation): (usize, &str)| {
        let (function, rest) = operation.split_once(' ').expect("it has a value");
        let (value, completion) = rest.split_once(" > ").unwrap_or((rest, ""));
        let (event_type, result) = completion.split_once(' ').unwrap_or(("ok", value));
        format_event(process, "invoke", function, value)
            + "\n"
            + &format_event(process, event_type, function, result)
            + "\n"
    };
    operations.split("; ").enumerate().map(format_operation).collect()
}

fn edn_history(operations: &str) -> String {
    format_events(operations, |process, event_type, function, value| {
        format!("{{:process {process}, :type :{event_type}, :f :{function}, :value {value}}}")
    })
}

fn log_history(prefix: &str, operations: &str) -> String {
    format_events(operations, |process, event_type, function, value| {
        format!("{prefix}{process}\t:{event_type}\t:{function}\t{value}")
    })
}

fn json_history(operations: &str) -> String {
    let lines = format_events(operations, |process, event_type, function, value| {
        format!(r#"{{"process":"c{process}","type":"{event_type}","f":"{function}","value":{value}}}"#)
    });
    lines.replace("nil", "null")
}

/// Formats a sequential history in Whitewater's own JSON Lines format. `operations` separates operations
/// with `; `. Each is an operation name followed by JSON fields, with `'` in place of `"`.
fn native_history(operations: &str) -> String {
    let format_line = |(n, operation): (usize, &str)| {
        let (name, fields) = operation.split_once(' ').unwrap_or((operation, "'client':1"));
        let timestamp_fields = format!("'invoked_ns':{},'answered_ns':{}", 2 * n, 2 * n + 1);
        format!("{{'line':'operation','operation':'{name}','key':'x',{timestamp_fields},{fields}}}\n")
    };
    let lines: String = operations.split("; ").enumerate().map(format_line).collect();
    format!("{{'format':'whitewater/history','version':1,'line':'header'}}\n{lines}").replace('\'', "\"")
}

#[test]
fn jepsen_edn_json_and_log_histories_give_the_same_check_result() {
    let cases = [
        ("write 1; cas [1,2]; read nil > ok 2", PASSED_RESULT_JSON),
        ("write 1; write 2; read nil > ok 1", FAILED_RESULT_JSON),
        ("write 1 > fail 1; read nil > ok 1", FAILED_RESULT_JSON),
        (r#"write 1 > info "timeout"; read nil; read nil > ok 1"#, PASSED_RESULT_JSON),
        (r#"write 1; read nil > ok "1""#, FAILED_RESULT_JSON),
        ("write 1; delete nil; read nil", PASSED_RESULT_JSON),
        ("write 1; delete nil; read nil > ok 1", FAILED_RESULT_JSON),
        (r#"get nil > ok ""; append "a "; append "é"; get nil > ok "a \u00e9""#, PASSED_RESULT_JSON),
        (r#"append "a"; append "b"; get nil > ok "ba""#, FAILED_RESULT_JSON),
        (r#"append "a" > info nil; get nil > ok "aa""#, FAILED_RESULT_JSON),
        (r#"append "a"; put ""; get nil"#, FAILED_RESULT_JSON),
        ("read nil > ok []; append 1; append 2; read nil > ok [1,2]", PASSED_RESULT_JSON),
        ("append 1; append 2; read nil > ok [12]", FAILED_RESULT_JSON),
        ("append 1; read nil > ok 1", "is not a list"),
        ("write nil > ok 5; read nil > ok 5", PASSED_RESULT_JSON),
        ("write nil > ok 5; read nil", FAILED_RESULT_JSON),
        ("write nil > ok 5; write nil > info nil", "writes is unknown"),
        ("write nil > info 5; read nil > ok 5", "writes is unknown"),
        ("write 4 > ok 5", "the value 5 differs"),
        ("delete 4", "takes no value"),
        ("write [1,7]; write [2,8]; read [1,nil] > ok [1,7]; read nil > fail nil", PASSED_RESULT_JSON),
        ("write [1,7]; read [2,nil]; read nil > ok [1,nil]", FAILED_RESULT_JSON),
        ("write [1,7]; read [1,nil] > ok [2,7]", "the key 2 differs"),
        ("write [1,7]; read [1,nil] > ok 7", "expected a [key value] pair"),
        ("read [1,nil]; read nil", "has no key"),
        (r#"write [1,7]; read ["1",nil]"#, "are different keys"),
        ("write 1 > fail 1", "failed operations, which had no effect: 1"),
        ("write 1 > fail 1", EMPTY_RESULT_JSON),
        ("write 1; read nil > info nil", "no operation returned a value"),
    ];
    for (operations, expected) in cases {
        for text in [
            edn_history(operations),
            format!(
                "; a comment\n#history [{}]",
                edn_history(operations).replace('{', "#jepsen.history.Op{")
            ),
            json_history(operations),
            format!("\u{feff}// a comment\n[\n{}]", json_history(operations).replace('}', "\n},")),
            log_history("", operations).replace('\n', "\r"),
            log_history("INFO  jepsen.util - ", operations).replace('\t', "   ").replace('\n', "\r\n"),
            format!(
                "[main] Setting up\n{}",
                log_history("10:00:00,000{GMT}\tINFO\t[worker 1] jepsen.util: ", operations)
            ),
        ] {
            assert_check_result_contains(&text, expected);
        }
    }
}

#[test]
fn jepsen_events_are_never_silently_dropped() {
    let stale_read_history = edn_history("write 1; read nil");
    for process in [":b", "\"b\"", "1.0", "[1 :a]", "99999999999999999999", ":nemesis"] {
        assert_check_result_contains(
            &stale_read_history.replace(":process 1", &format!(":process {process}")),
            FAILED_RESULT_JSON,
        );
    }
    for (pattern, replacement, expected) in [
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
        assert_check_result_contains(&stale_read_history.replace(pattern, replacement), expected);
    }
    assert_check_result_contains(
        &edn_history("read nil :time 9; write 1 :time 3"),
        "by `:time`, this precedes line 1",
    );
    assert_check_result_contains(&edn_history("read nil :index 9; write 1 :index 3"), "by `:index`");
    assert_check_result_contains(
        &edn_history("read nil :time 1 > ok nil :time 4; write 1 :time 3"),
        "judged in file order",
    );
    assert_check_result_contains(&edn_history("write #a 1; read nil > ok #b 1"), FAILED_RESULT_JSON);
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
        ("1 :info :read nil\tunbalanced \"[", PASSED_RESULT_JSON),
        (":nemesis :info :start \"cut [", PASSED_RESULT_JSON),
        ("3 retries left", "log lines without an event, skipped: 1 (line 4)"),
    ] {
        assert_check_result_contains(
            &format!("{}{prefix}1 :invoke :read nil\n{prefix}{last_line}", log_history(prefix, "read nil")),
            expected,
        );
    }
    assert_check_result_contains("process,type,f,value\n0,invoke,read,", "known format");
}

#[test]
fn whitewater_history_format_supports_strings_appends_and_deletes() {
    for (operations, expected) in [
        ("put 'value':'7'; get 'result':7; delete; get 'result':0", PASSED_RESULT_JSON),
        ("put 'value':7; delete; get 'result':null", PASSED_RESULT_JSON),
        ("put 'value':'a'; delete; get 'result':'a'", FAILED_RESULT_JSON),
        ("put 'value':'007'; get 'result':'7'", FAILED_RESULT_JSON),
        ("put 'value':0; get 'result':null", FAILED_RESULT_JSON),
        ("append 'value':'1'; append 'value':'2'; get 'result':'12'", PASSED_RESULT_JSON),
        ("append 'value':'a'; append 'value':'b','result':'b'", FAILED_RESULT_JSON),
        ("append 'value':1,'result':1; append 'value':0,'result':11400714819323198485", PASSED_RESULT_JSON),
        ("compare_and_set 'expected':null,'value':'a','result':null; get 'result':'a'", PASSED_RESULT_JSON),
        ("compare_and_set 'expected':'b','value':'a','result':null; get 'result':'a'", FAILED_RESULT_JSON),
        ("compare_and_set 'expected':0,'value':1,'result':true", "`result` is true"),
        ("put 'value':7,'result':7", "`result` is 7"),
        ("put 'value':7,'expected':3", "takes no `expected`"),
        ("put 'value':7,'ok':false; get 'result':7", "`ok` is false"),
        ("put 'value':7,'error':'timeout'; get 'result':0", "`error` is"),
        ("put 'value':7,'status':'ok'; get 'result':7", "unknown fields, ignored: `status`"),
    ] {
        assert_check_result_contains(&native_history(operations), expected);
    }
    let stale_read_history = native_history("put 'value':7; get 'result':0");
    assert_check_result_contains(
        &stale_read_history.replacen("answered_ns", "end", 1),
        "unknown field `end`",
    );
    assert_check_result_contains(
        &stale_read_history.replacen("answered_ns", "answered_order", 1),
        "`answered_ns` is missing",
    );
    assert_check_result_contains(
        &stale_read_history.replacen("operation", "verdict", 1),
        "labelled `verdict`",
    );
}

#[test]
fn deeply_nested_history_is_rejected_at_the_parser_depth_limit() {
    for opening_token in ["#_", "#_ ", "[", "(", "#{", "{:a ", "#tag ", "^", "{\"a\":"] {
        assert_check_result_contains(&opening_token.repeat(200_000), "the limit is 64 levels");
    }
    assert_check_result_contains(&("#_ 1 ".repeat(1_000) + &edn_history("read nil")), PASSED_RESULT_JSON);
}

#[test]
fn corrupted_history_is_checked_or_rejected_with_a_valid_line_number() {
    let operations = r#"append "é\n"; cas ["a",nil] > info 1.5e1"#;
    for text in [
        edn_history(operations),
        json_history(operations),
        log_history("jepsen.util - ", operations),
        native_history("append 'value':1,'result':1"),
    ] {
        for (offset, c) in text.char_indices() {
            let (before, after) = (&text[..offset], &text[offset + c.len_utf8()..]);
            let corrupted_texts = ["", "#", "\\", "\"", "é", "(", ";", "-"]
                .map(|replacement| format!("{before}{replacement}{after}"));
            for text in corrupted_texts.iter().map(String::as_str).chain([before]) {
                match ImportedHistory::read(text) {
                    Ok(history) => {
                        assert!(!matches!(history.check(MAX_SEARCH_STEPS), CheckResult::Undecided { .. }))
                    }
                    Err(error) => assert!(error.place.line <= text.lines().count() + 1, "{text}"),
                }
            }
        }
    }
}

#[test]
fn shortened_linearizability_report_still_shows_the_offending_operation() {
    // Each of the 10 reads that return 1 follows a write of 2, so each needs its own write of 1.
    // Only 9 indeterminate writes of 1 exist, so the last read is not linearizable.
    let operations = "write 1 > info 1; ".repeat(9) + &["write 2; read nil > ok 1"; 10].join("; ");
    let history = ImportedHistory::read(&edn_history(&operations)).unwrap();
    let output = Report {
        file: "",
        history: &history,
        judged: &history.check(MAX_SEARCH_STEPS),
        budget: MAX_SEARCH_STEPS,
    }
    .render();
    let text: String = output.spans().map(|(_, text)| text).collect();
    assert!(text.contains("8 earlier omitted; --format json lists all"), "{text}");
    assert!(text.contains("> line 57  process 28 get register, returned 1"), "{text}");
    assert_check_result_contains(&edn_history(&operations), r#""completion_line":58,"offending":true"#);
}
