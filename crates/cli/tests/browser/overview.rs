//! The overview of a run: outages, faults, roles, latency and throughput on a linear time axis.

use crate::driver::Browser;
use crate::run::figure_8_page;
use crate::{save_screenshot, scenario_page};
use serde_json::json;

/// The leader and one follower cannot talk for 15 seconds, and both reach the third node.
pub(crate) const PARTIAL_PARTITION: &str = r#""nodes": 3, "run_for": "30s", "election_timeout": ["1s", "2s"],
    "heartbeat": "100ms", "clients": [{ "count": 2, "every": "200ms", "reads": 0 }],
    "timeline": [
        { "at": "0s", "do": { "timeout": { "node": "n3" } } },
        { "at": "10s", "do": { "drop": { "from": "n1", "to": "n3" } }, "for": "15s" },
        { "at": "10s", "do": { "drop": { "from": "n3", "to": "n1" } }, "for": "15s" }]"#;

/// There is no quorum from 4s to 7s. The client sends 10 requests per second.
const LOST_QUORUM: &str = r#""nodes": 3, "run_for": "10s", "clients": [{ "count": 1, "every": "100ms", "reads": 0 }],
    "timeline": [
        { "at": "0s", "do": { "timeout": { "node": "n3" } } },
        { "at": "4s", "do": { "crash": { "node": ["n1", "n2"] } }, "for": "3s" }]"#;

fn shown_view(browser: &Browser) -> String {
    browser.eval_text(
        "return ['overview', 'run'].filter((id) => document.getElementById(id).checkVisibility()).join()",
    )
}

/// The texts that the overview has drawn, of which none overlap.
fn overview_texts(browser: &Browser) -> Vec<String> {
    serde_json::from_value(browser.eval("return page.overview.spacing.texts.map(({ text }) => text)"))
        .unwrap()
}

/// Returns the window coordinates of a time, read off the labels of the ticks at 0s and 10s.
fn point_at(browser: &Browser, seconds: f64) -> (f64, f64) {
    let script = format!(
        "const {{ spacing, g, canvas }} = page.overview, box = canvas.getBoundingClientRect();
         const [zero, ten] = ['0s', '10s'].map((tick) => spacing.texts.find(({{ text }}) => text === tick).x + g.measureText(tick).width / 2);
         return [box.left + zero + (ten - zero) * {seconds} / 10, box.top + box.height / 2];"
    );
    serde_json::from_value(browser.eval(&script)).unwrap()
}

/// Whether most of the overview's height is tinted red at a time.
fn is_red_at(browser: &Browser, seconds: f64) -> bool {
    let script = format!(
        "const {{ g, canvas }} = page.overview;
         const {{ data }} = g.getImageData({} - canvas.getBoundingClientRect().left, 0, 1, canvas.height);
         return data.filter((red, i) => i % 4 === 0 && red > data[i + 1] + 25).length > canvas.height / 2;",
        point_at(browser, seconds).0
    );
    browser.eval(&script) == true
}

#[test]
fn passing_run_opens_at_the_overview_and_failing_run_at_the_diagram() {
    let browser = Browser::open(1400, 900, false);
    let passing_page = scenario_page("opening", LOST_QUORUM);
    browser.visit(&passing_page);
    assert_eq!(shown_view(&browser), "overview");
    browser.press_key("?");
    browser.press_key("o");
    assert_eq!(shown_view(&browser), "run");
    browser.visit_url(&format!("file://{}#s=20", passing_page.display()));
    assert_eq!(shown_view(&browser), "run");

    let failing_page = figure_8_page("opening-failure.html");
    browser.visit(&failing_page);
    assert_eq!(shown_view(&browser), "run");
    browser.click("#to-overview");
    assert_eq!(shown_view(&browser), "overview");
    assert!(overview_texts(&browser).contains(&"violation".to_owned()));
    browser.click("#finding a");
    assert_eq!(shown_view(&browser), "run");
    browser.visit_url(&format!("file://{}#overview", failing_page.display()));
    assert_eq!(shown_view(&browser), "overview");
}

#[test]
fn outage_is_red_from_top_to_bottom_in_both_colour_schemes() {
    let page = scenario_page("outage", LOST_QUORUM);
    for (width, height, is_dark) in [(1400, 900, false), (800, 600, true)] {
        let browser = Browser::open(width, height, is_dark);
        browser.visit(&page);
        save_screenshot(&browser, &format!("outage-{width}.png"));
        assert_eq!([2.5, 4.5, 6.5, 9.5].map(|time| is_red_at(&browser, time)), [false, true, true, false]);
        let summary = browser.eval_text("return document.getElementById('summary').innerText");
        let total = summary.strip_prefix("1 outage, ").and_then(|rest| rest.split('s').next()?.parse().ok());
        assert!(total.is_some_and(|seconds: f64| (2.9..4.0).contains(&seconds)), "{summary}");
        let texts = overview_texts(&browser);
        for expected in ["crash n1 n2", "down", "leader, term 1", "recovery check", "10ms", "1s"] {
            assert!(texts.iter().any(|text| text.starts_with(expected)), "no {expected} in {texts:?}");
        }
        assert!(texts.contains(&"latency of 100 requests".to_owned()), "probes are counted: {texts:?}");
        let rates = browser.eval(
            "const { rates } = page.overview.throughputs(), [outage] = page.run.head.outages;
             return [2.2e9, outage.start + 1e6, outage.end - 1e6].map((time) => rates.find(({ end }) => end > time).rate)",
        );
        assert_eq!(rates, json!([10, 0, 0]));
    }
}

#[test]
fn click_goes_to_that_time_in_the_diagram_and_drag_zooms() {
    let browser = Browser::open(1400, 900, false);
    browser.visit(&scenario_page("pointer", PARTIAL_PARTITION));
    let ticks = || Vec::from_iter(overview_texts(&browser).into_iter().take(3));
    assert_eq!(ticks(), ["0s", "2s", "4s"]);
    let (x, y) = point_at(&browser, 27.0);
    browser.click_at(x, y);
    assert_eq!(shown_view(&browser), "run");
    let script = "const x = page.view.x(page.axis.ofMoment(page.moment));
        return [Math.round(page.run.c.moment_time[page.moment] / 1e9), x > 0 && x < page.view.width,
          page.diagram.arrows.some(({ alpha }) => alpha > 0.5)]";
    assert_eq!(browser.eval(script), json!([27, true, true]));

    browser.eval_async("addEventListener('hashchange', () => arguments[0]()); history.back()");
    assert_eq!(shown_view(&browser), "overview");
    browser.drag(point_at(&browser, 9.8).0, point_at(&browser, 15.0).0, y);
    assert_eq!(ticks(), ["10s", "10.5s", "11s"]);
    browser.click("#show-all");
    assert_eq!(ticks(), ["0s", "2s", "4s"]);
}

#[test]
fn requests_without_an_answer_are_counted_and_drawn() {
    let fields = r#""nodes": 3, "run_for": "2s", "settle": false, "timeline": [
        { "at": "0s", "do": { "crash": { "node": ["n1", "n2"] } } },
        { "at": "1s", "do": { "request": { "node": "n3", "client": 1, "what": { "put": 0 } } } }]"#;
    let browser = Browser::open(1400, 900, false);
    browser.visit(&scenario_page("unanswered", fields));
    save_screenshot(&browser, "unanswered.png");
    let texts = overview_texts(&browser);
    assert!(texts.contains(&"latency of 1 request, 1 without an answer".to_owned()), "{texts:?}");
    let script =
        "const { overview } = page, { y } = overview.spacing.texts.find(({ text }) => text === 'never');
        const [red, green, , alpha] = overview.g.getImageData(overview.x(1e9), y, 1, 1).data;
        return red > 2 * green && alpha > 128";
    assert_eq!(browser.eval(script), true);
}

#[test]
fn overview_fits_many_nodes_a_long_run_and_hundreds_of_faults() {
    let many_nodes = r#""nodes": 63, "run_for": "1s", "clients": [{ "count": 1, "every": "100ms" }]"#;
    let an_hour = r#""nodes": 3, "run_for": "60m", "election_timeout": ["20s", "40s"], "heartbeat": "5s",
        "chaos": [{ "every": "10s", "pick": [{ "do": { "isolate": { "node": "n1" } }, "for": "3s" }] }]"#;
    let browser = Browser::open(1400, 900, false);
    let overflow_script = "const chart = document.getElementById('chart');
        return [chart.scrollHeight - chart.clientHeight, document.documentElement.scrollWidth - innerWidth]";

    browser.visit(&scenario_page("many-nodes", many_nodes));
    save_screenshot(&browser, "many-nodes.png");
    assert_eq!(browser.eval(overflow_script), json!([0, 0]));
    let lanes_script =
        "return new Set(page.overview.bars.map(({ text }) => /^n\\d+/.exec(text)?.[0]).filter(Boolean)).size";
    assert_eq!(browser.eval(lanes_script), 63);

    browser.visit(&scenario_page("an-hour", an_hour));
    save_screenshot(&browser, "an-hour.png");
    assert_eq!(browser.eval(overflow_script), json!([0, 0]));
    assert_eq!(overview_texts(&browser)[..3], ["0min", "5min", "10min"]);
    let faults =
        browser.eval("return page.overview.bars.filter(({ text }) => text.startsWith('isolate')).length");
    assert!(faults.as_u64() > Some(300), "{faults} faults");
    assert!(overview_texts(&browser).contains(&format!("{faults} faults: isolate n1 ({faults})")));
    assert_eq!(
        browser.eval_text("return document.getElementById('summary').innerText"),
        "no client requests"
    );
}
