// A campaign: its kinds of failure, what was covered, what was measured, and the zoo. Text is always inserted as text.

const SVG = "http://www.w3.org/2000/svg";
const $ = (id) => document.getElementById(id);
const grouped = (number) => String(number).replace(/\B(?=(\d{3})+$)/g, ",");
const percent = (part, whole) => whole ? (100 * part / whole).toFixed(part && part < whole / 100 ? 2 : 1) + " %" : "–";

function element(name, content, attributes = {}) {
  const made = document.createElement(name);
  for (const item of [content].flat()) if (item !== undefined && item !== null) made.append(item);
  for (const [key, value] of Object.entries(attributes)) if (value !== undefined) made.setAttribute(key, value);
  return made;
}

function section(id, title, ...content) {
  $("campaign").append(element("section", [element("h2", title), ...content], { id }));
}

// Cells that are numbers stand at the right.
function table(titles, rows) {
  const cell = (name) => (value) => value instanceof Node && value.localName === name ? value
    : element(name, typeof value === "number" ? grouped(value) : value, { class: typeof value === "number" ? "number" : undefined });
  const numbers = titles.map((_, i) => rows.some((row) => typeof row[i] === "number"));
  const head = element("tr", titles.map((title, i) => element("th", title, { scope: "col", class: numbers[i] ? "number" : undefined })));
  const body = rows.map((row) => element("tr", row.map(cell("td"))));
  body.forEach((row) => [...row.children].forEach((made, i) => { made.dataset.title = titles[i]; }));
  return element("table", [element("thead", head), element("tbody", body)]);
}

function copied(command) {
  const button = element("button", "copy");
  button.addEventListener("click", () => navigator.clipboard.writeText(command).then(() => { button.textContent = "copied"; }));
  return [element("code", command), " ", ...(navigator.clipboard ? [button] : [])];
}

// How far the smallest run of a kind was shrunk, and why it fails.
function explained({ shrunk, why }) {
  const found = [];
  if (shrunk) {
    const { from, to, needs } = shrunk;
    found.push(element("div", `shrunk from ${grouped(from.steps)} to ${counted(to.steps, "step")}, from ${grouped(from.faults)} to ${counted(to.faults, "fault")}` +
      (needs.length ? `; required faults: ${needs.join("; ")}` : ""), { class: "dim" }));
  }
  if (why && why.length) {
    const line = ({ step, text, section, broken }) => element("li", [`step ${grouped(step)}: ${text} `, section && element("b", (broken ? "breaks " : "") + section)],
      { class: broken ? "broken" : undefined });
    found.push(element("details", [element("summary", shrunk ? "explanation (steps of the shrunk run)" : "explanation"), element("ol", why.map(line))]));
  }
  return found;
}

const counted = (number, noun) => `${grouped(number)} ${noun}${number === 1 ? "" : "s"}`;

// The result in a line.
function showWhole({ asked = {}, scenarios, kinds, total, earlier = [], hung = [], exit, result }, components) {
  const componentScenarios = components.flatMap((component) => component.scenarios);
  const componentSum = (name) => componentScenarios.reduce((all, scenario) => all + scenario[name], 0);
  const kindCount = kinds.length + components.flatMap(({ failures }) => failures).length;
  const sum = (name) => scenarios.reduce((all, { runs }) => all + runs[name], 0);
  const bad = [["failed", sum("violated") + sum("unmet") + componentSum("failed")], ["nondeterministic", sum("nondeterministic")]].filter(([, count]) => count);
  const still = earlier.filter(({ fate }) => fate === "fails").length;
  if (still) bad.push(["saved failures reproduced", still]);
  if (result?.regressions?.failed) bad.push(["regressions failed", result.regressions.failed]);
  if (hung.length) bad.push(["hung", hung.length]);
  const words = bad.map(([name, count]) => `${grouped(count)} ${name}`).join(", ");
  const whom = asked.bug ? ` (bug: ${asked.bug})` : "";
  const line = element("p", [element("strong", bad.length ? `✗ ${words}` : exit ? `✗ did not pass (exit ${exit})` : "✓ no failures"),
    ` in ${counted(total.runs + componentSum("runs"), "run")} of ${counted(scenarios.length + componentScenarios.length, "scenario")}${whom}; ${counted(kindCount, "kind")} of failure`]);
  const warnings = (result?.warnings ?? []).map((text) => `warning: ${text}`);
  const conclusion = result ? [result.text, ...warnings, ...result.notes].map((text) => element("p", text)) : [];
  $("campaign").append(element("div", [line, ...conclusion], { id: "whole", class: bad.length || exit ? "finding" : "finding held" }));
}

function bar(part, whole) {
  const made = element("span", "", { class: "rate", "aria-hidden": "true" });
  made.style.width = `${Math.max(1, Math.round(80 * part / Math.max(whole, 1)))}px`;
  return [made, percent(part, whole)];
}

const RESULTS = { held: "passed", violated: "failed", unmet: "failed" };

function showScenarios({ scenarios }, components) {
  const failed = ({ standing }) => Number(RESULTS[standing] === "failed");
  const rows = [...scenarios].sort((a, b) => failed(b) - failed(a)).map(({ shown, standing, seeds, total, runs }) => [shown, RESULTS[standing] || standing, seeds.list ?? `${seeds.first} to ${seeds.last}`,
    total.runs, runs.violated + runs.unmet, Math.round(total.steps / Math.max(total.runs, 1)), Math.round(total.commits / Math.max(total.runs, 1)),
    Math.round(total.faults / Math.max(total.runs, 1))]);
  const means = scenarios.length ? ["mean steps", "mean commits", "mean faults"] : [];
  rows.unshift(...components.flatMap((component) => component.scenarios.map(({ shown, standing, runs, failed }) =>
    [shown, RESULTS[standing] || standing, `from ${component.firstSeed}`, runs, failed, ...means.map(() => "")])));
  if (rows.length) section("scenarios", "scenarios", table(["scenario", "result", "seeds", "runs", "failed", ...means], rows));
}

// The run of a capsule opens as a page of its own. One that this page does not contain gets the command that draws it.
function runLink(capsule, { runs, viewer, replay }) {
  if (!runs[capsule]) return element("div", ["to draw it: ", element("code", replay.replace(/ replay (?!.* replay )/, " report ") + capsule)], { class: "dim" });
  const page = viewer.split("@@PART@@").flatMap((text, i) => [text, runs[capsule][i] ?? ""]);
  const href = URL.createObjectURL(new Blob(page, { type: "text/html" }));
  return element("div", element("a", "open the run", { href, target: "_blank", class: "run" }));
}

function showKinds({ kinds, scenarios, regressions, exit }, head) {
  const { replay: commands, about, labels } = head;
  // An expectation over all seeds fails without any failing run.
  const pooled = scenarios.filter(({ standing }) => standing === "unmet").flatMap(({ shown, expectations = [] }) => expectations
    .filter(({ over_seeds, held }) => over_seeds && !held)
    .map(({ what, measured }) => element("p", `✗ ${shown}, over all seeds: expected ${what}, measured ${measured}`, { class: "pooled" })));
  for (const { noun, failures } of head.components) pooled.push(...failures.flatMap(({ heading, property, runs, cause, why, facts, capsule }) => [
    element("p", `✗ ${noun}: ${heading} (${property}), ${counted(runs, "run")}${cause ? `. Likely cause: ${cause}.` : ""}`),
    element("pre", [...why, ...facts].join("\n")), element("p", capsule ? copied(commands + capsule) : [])]));
  pooled.push(...(regressions?.results ?? []).filter(({ status }) => status === "failed" || status === "nondeterministic")
    .map(({ name, heading, property, evidence }) => element("p", `✗ ${heading ?? labels[property]?.[0] ?? "failure"}, regression ${name}: ${evidence}`)));
  if (!kinds.length) return section("kinds", "failures", ...(pooled.length ? pooled : [element("p", exit ? "none was recorded; see the result above" : "✓ none")]));
  const rows = kinds.map((kind) => {
    const all = scenarios.find(({ file }) => file === kind.scenario);
    const facts = [...kind.facts.map((fact) => element("div", fact)), ...explained(kind)];
    const unmet = kind.trail[0] === "expectation";
    const [heading, label] = unmet ? ["expectation not met", "expectation"] : labels[kind.property] || [kind.property, kind.class];
    const name = [element("strong", kind.heading ?? heading), element("div", label + (scenarios.length > 1 ? `, ${all ? all.shown : kind.scenario}` : ""), { class: "dim" }), element("div", unmet ? "" : about[kind.property], { class: "dim" })];
    return [element("td", name), element("td", bar(kind.runs, all ? all.total.runs : 0)), kind.runs, element("td", facts, { class: "fact" }),
      element("td", `seed ${kind.seed}, step ${grouped(kind.step)}`), element("td", kind.capsule ? [...copied(commands + kind.capsule), runLink(kind.capsule, head)] : "–")];
  });
  const words = "Failures are grouped by property and by the chain of events that led to them. A protocol invariant catches a broken rule before it causes damage.";
  return section("kinds", "failures", ...pooled, element("p", words, { class: "dim" }),
    table(["failure", "rate", "runs", "example", "found at", "replay"], rows));
}

// Which faults the smallest run of a kind has, by the property that it violates.
function showMatrix({ kinds }, capsules) {
  const cells = new Map();
  const faults = new Set();
  for (const { property, capsule } of kinds) {
    for (const fault of capsules[capsule] || []) {
      faults.add(fault);
      const row = cells.get(property) || new Map();
      cells.set(property, row.set(fault, (row.get(fault) || 0) + 1));
    }
  }
  if (!faults.size) return;
  const names = [...faults].sort();
  const most = Math.max(...[...cells.values()].flatMap((row) => [...row.values()]));
  const rows = [...cells].map(([property, row]) => [property, ...names.map((name) => shade(row.get(name) || 0, most))]);
  section("matrix", "faults and properties", element("p", "Each cell counts the kinds of failure whose capsule includes that fault.", { class: "dim" }),
    table(["", ...names], rows));
}

function shade(count, most) {
  const cell = element("td", count ? String(count) : "·", { class: "shade" });
  if (count) cell.style.background = `color-mix(in srgb, var(--accent) ${Math.round(15 + 45 * count / most)}%, transparent)`;
  return cell;
}

function showMarkers({ total }, about) {
  const rows = Object.entries(total.markers).map(([name, count]) => [name, count || element("td", "never", { class: "never" }), element("td", about[name], { class: "dim" })]);
  const reached = rows.filter(([, count]) => count > 0).length;
  section("markers", `coverage markers: ${reached} of ${rows.length} reached`, table(["marker", "count", "meaning"], rows));
  const faults = Object.entries(total.faults_by_kind).filter(([, count]) => count > 0);
  section("faults", "injected faults", table(["fault", "count"], faults));
}

const UNITS = { thousandths: (value) => (value / 1000).toFixed(2), ns: (value) => value >= 1e9 ? `${(value / 1e9).toFixed(2)}s` : `${(value / 1e6).toFixed(1)}ms`, per_second: (value) => `${grouped(Math.round(value))}/s`,
  bytes: (value) => `${grouped(Math.round(value))} B`, count: (value) => grouped(Math.round(value)) };
const COUNTED = { steps: "Events handled by all nodes.", commits: "Client commands committed and applied." };

// What differs from run to run: how far each got, and what was measured. Many scenarios are folded, all but the first.
function showDistributions({ scenarios }, about) {
  const shown = scenarios.map((scenario) => [scenario.shown, figuresOf(scenario, about)]).filter(([, figures]) => figures.length);
  if (!shown.length) return;
  const parts = shown.map(([name, figures], i) => shown.length === 1 ? element("div", figures, { class: "figures" })
    : element("details", [element("summary", name), element("div", figures, { class: "figures" })], { open: i ? undefined : "" }));
  section("distributions", "distributions", element("p", "Bar height is the number of samples. Durations use a logarithmic scale.", { class: "dim" }), ...parts);
}

function figuresOf({ per_run: perRun = {}, histograms, measures }, about) {
  const counted = Object.entries(COUNTED).filter(([name]) => perRun[name] && perRun[name].count)
    .map(([name, words]) => figure(`${name} per run`, words, perRun[name], perRun[name].buckets, { say: (value) => grouped(Math.round(value)), what: "runs" }));
  const measured = measures.filter(({ count }) => count > 0).map((measure) => figure(measure.measure.replace(/_/g, " "), about[measure.measure], measure, histograms[measure.measure].buckets,
    { say: UNITS[measure.unit], what: "samples", factor: measure.unit === "ns" }));
  return [...counted, ...measured];
}

function figure(title, about, numbers, buckets, how) {
  const { count, least, p50, p99, greatest, mean } = numbers;
  const [few, half, most, all, middle] = [least, p50, p99, greatest, mean].map(how.say);
  const words = `${grouped(count)} ${how.what}: min ${few}, median ${half}, p99 ${most}, max ${all}, mean ${middle}`;
  return element("figure", [element("h3", title), chart(numbers, buckets, how, `${title}: ${words}`), element("figcaption", [element("div", about), element("div", words)])]);
}

const CLASSES = 20;
const wide = (top) => top < 128 ? 1 : 2 ** (Math.floor(Math.log2(top)) - 6);

// Where classes begin and end: a whole number apart, or each the same factor wide, as suits times.
function edgesOf({ least, greatest }, factor) {
  const low = factor ? Math.max(least, 1) : least;
  const end = Math.max(greatest, low) + 1;
  if (factor) return Array.from({ length: CLASSES + 1 }, (_, i) => low * (end / low) ** (i / CLASSES));
  const step = Math.ceil((end - low) / CLASSES);
  return Array.from({ length: Math.ceil((end - low) / step) + 1 }, (_, i) => low + i * step);
}

// How many values are in each class. A bucket that is in two of them is shared out.
function classesOf(buckets, { least, greatest }, edges) {
  const classes = new Array(edges.length - 1).fill(0);
  for (const [top, count] of buckets) {
    const from = Math.max(Number(top) + 1 - wide(Number(top)), least);
    const to = Math.max(Math.min(Number(top), greatest) + 1, from + 1);
    classes.forEach((_, i) => { classes[i] += count * Math.max(Math.min(to, edges[i + 1]) - Math.max(from, edges[i]), 0) / (to - from); });
  }
  return classes;
}

function chart(numbers, buckets, { say, what, factor }, words) {
  const edges = edgesOf(numbers, factor);
  const classes = classesOf(buckets, numbers, edges);
  const most = Math.max(...classes);
  const [left, right, foot, room] = [44, 436, 128, 104];
  const width = (right - left) / classes.length;
  const svg = drawn("svg", { viewBox: "0 0 440 148", class: "chart", role: "img", "aria-label": words });
  const label = (text, x, y, anchor) => svg.append(drawn("text", { x, y, "text-anchor": anchor }, text));
  for (const part of [0, 1]) {
    svg.append(drawn("line", { x1: left, x2: right, y1: foot - room * part, y2: foot - room * part }));
    label(grouped(Math.round(most * part)), left - 5, foot - room * part + 4, "end");
  }
  classes.forEach((count, i) => svg.append(drawn("rect", { x: left + i * width + 0.5, width: Math.max(width - 1, 1), y: foot - room * count / most, height: room * count / most },
    drawn("title", {}, `${say(edges[i])} to ${say(edges[i + 1] - (factor ? 0 : 1))}: ${grouped(Math.round(count))} ${what}`))));
  const middle = Math.max(0, edges.findLastIndex((edge) => edge <= numbers.p50));
  const at = left + width * Math.min(middle + (numbers.p50 + (factor ? 0 : 0.5) - edges[middle]) / (edges[middle + 1] - edges[middle]), classes.length);
  svg.append(drawn("line", { x1: at, x2: at, y1: 14, y2: foot, class: "median" }));
  label(`median ${say(numbers.p50)}`, Math.min(Math.max(at, 90), 390), 10, "middle");
  const ends = edges.length - 1;
  for (const [part, anchor] of [[0, "start"], [ends >> 1, "middle"], [ends, "end"]]) {
    if (part || anchor === "start") label(say(edges[part]), left + width * part, 143, anchor);
  }
  return svg;
}

function drawn(name, attributes, content) {
  const made = document.createElementNS(SVG, name);
  for (const [key, value] of Object.entries(attributes)) made.setAttribute(key, value);
  if (content !== undefined) made.append(content);
  return made;
}

function showZoo(zoo) {
  const times = ({ median, missed }) => median === null ? "–" : `${median}${missed ? `, missed ${missed}` : ""}`;
  const planted = zoo.bugs.filter(({ bug }) => bug);
  const rows = planted.map(({ bug, section, campaign, first, early, outcome, seen }) => [bug, section, campaign, times(first), times(early), times(outcome),
    first.mostly || "–", seen.join(", ")]);
  section("zoo", `the zoo: ${planted.length} planted bugs`, element("p", `Seeds needed to find each bug: median over up to ${zoo.campaigns} campaigns.`, { class: "dim" }),
    table(["bug", "rule", "campaign", "any failure", "protocol invariant", "safety or liveness", "usually caught by", "seen in"], rows));
}

async function open() {
  try {
    const { head } = await unpack($("data").textContent);
    if (head.summary) {
      showWhole(head.summary, head.components);
      showKinds(head.summary, head);
      showScenarios(head.summary, head.components);
      showMatrix(head.summary, head.capsules);
      showDistributions(head.summary, head.about);
      if (head.summary.scenarios.length) showMarkers(head.summary, head.about);
    }
    if (head.zoo) showZoo(head.zoo);
    document.documentElement.dataset.ready = "yes";
  } catch (trouble) {
    $("trouble").textContent = `The tables cannot be shown (${trouble.message}). See the text version below.`;
    $("words").open = true;
    document.documentElement.dataset.ready = "no";
  }
}

open();
