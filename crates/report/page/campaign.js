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

// How far the smallest run of a kind was shrunk, and why it fails. The caption says which seed that run has.
function explained({ shrunk, why = [] }, caption) {
  const found = [];
  if (shrunk) {
    const { from, to, needs } = shrunk;
    found.push(element("div", `shrunk from ${grouped(from.steps)} to ${counted(to.steps, "step")}, from ${grouped(from.faults)} to ${counted(to.faults, "fault")}` +
      (needs.length ? `; required faults: ${needs.join("; ")}` : ""), { class: "dim" }));
  }
  if (why.length) {
    const line = ({ step, text, section, broken }) => element("li", [`step ${grouped(step)}: ${text} `, section && element("b", (broken ? "breaks " : "") + section)],
      { class: broken ? "broken" : undefined });
    found.push(element("details", [element("summary", caption), element("ol", why.map(line))]));
  }
  return found;
}

const counted = (number, noun) => `${grouped(number)} ${noun}${number === 1 ? "" : "s"}`;

const folded = (id, title, ...content) => element("details", [element("summary", title), ...content], { id });
const withVerdict = (items, wanted) => items.filter(({ verdict }) => verdict === wanted);

// The result line, and the items that decide it: what failed or is undecided, and the rest folded.
function showResult({ status, text, items = [], warnings = [], notes }) {
  const remarks = warnings.map((warning) => element("p", `warning: ${warning}`));
  if (notes.length) remarks.push(folded("notes", counted(notes.length, "note"), ...notes.map((note) => element("p", note))));
  $("campaign").append(element("div", [element("p", element("strong", text)), ...remarks], { id: "whole", class: status === "passed" ? "finding held" : "finding" }));
  const problems = [...withVerdict(items, "failed"), ...withVerdict(items, "undecided")].map(({ verdict, name, message, command }) =>
    element("div", [element("p", [element("strong", verdict), " ", element("b", name), `: ${message}`]), command && element("p", copied(command))], { class: "problem" }));
  const others = [["set_aside", "set aside"], ["passed", "passed"]].flatMap(([verdict, words]) => {
    const lines = withVerdict(items, verdict).map(({ name, message }) => element("p", [element("b", name), `: ${message}`]));
    return lines.length ? [folded(verdict, `${grouped(lines.length)} ${words}`, ...lines)] : [];
  });
  if (items.length) section("items", "items", ...problems, ...others);
}

function bar(part, whole) {
  const made = element("span", "", { class: "rate", "aria-hidden": "true" });
  made.style.width = `${Math.max(1, Math.round(80 * part / Math.max(whole, 1)))}px`;
  return [made, percent(part, whole)];
}

function showScenarios(rows) {
  // Only a cluster has the means.
  const width = Math.max(0, ...rows.map((row) => row.length));
  const titles = ["scenario", "seeds", "runs", "failed", "mean steps", "mean commits", "mean faults"].slice(0, width);
  if (rows.length) section("scenarios", "scenarios", table(titles, rows.map((row) => titles.map((_, i) => row[i] ?? ""))));
}

// The run of a capsule opens as a page of its own. One that this page does not contain gets the command that draws it.
function runLink(capsule, { runs, viewer }, command) {
  if (!runs[capsule]) return command && element("div", ["to draw it: ", element("code", command)], { class: "dim" });
  const page = viewer.split("@@PART@@").flatMap((text, i) => [text, runs[capsule][i] ?? ""]);
  const href = URL.createObjectURL(new Blob(page, { type: "text/html" }));
  return element("div", element("a", "open the run", { href, target: "_blank", class: "run" }));
}

function showKinds({ groups, failures }, head) {
  const others = failures.map(({ text, capsule }) => element("div", [element("pre", text), runLink(capsule, head)]));
  const rows = groups.map(({ group, heading, label, about, scenario, scenarioRuns, details, caption, replay, draw }) => {
    const facts = [...details.map((fact) => element("div", fact)), ...explained(group, caption)];
    const name = [element("strong", heading), element("div", label + (scenario ? `, ${scenario}` : ""), { class: "dim" }), element("div", about, { class: "dim" })];
    return [element("td", name), element("td", bar(group.runs, scenarioRuns)), group.runs, element("td", facts, { class: "fact" }),
      element("td", `seed ${group.seed}, step ${grouped(group.step)}`), element("td", replay ? [...copied(replay), runLink(group.capsule, head, draw)] : "–")];
  });
  const words = "Failures are grouped by property and by the chain of events that led to them. A protocol invariant catches a broken rule before it causes damage.";
  const kinds = rows.length ? [element("p", words, { class: "dim" }), table(["failure", "rate", "runs", "example", "found at", "replay"], rows)] : [];
  if (others.length || rows.length) section("kinds", "failures", ...others, ...kinds);
}

// Which faults the smallest run of a kind has, by the property that it violates.
function showMatrix({ groups }, capsules) {
  const cells = new Map();
  const faults = new Set();
  for (const { group: { property, capsule } } of groups) {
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

// What differs from run to run: how far each got, and what was measured. Many scenarios are folded, all but the first.
function showDistributions({ distributions }) {
  const shown = distributions.map(([name, figures]) => [name, figures.map(figure)]);
  if (!shown.length) return;
  const parts = shown.map(([name, figures], i) => shown.length === 1 ? element("div", figures, { class: "figures" })
    : element("details", [element("summary", name), element("div", figures, { class: "figures" })], { open: i ? undefined : "" }));
  section("distributions", "distributions", element("p", "Bar height is the number of samples. Durations use a logarithmic scale.", { class: "dim" }), ...parts);
}

function figure(numbers) {
  const { title, about, unit, noun, buckets, caption } = numbers;
  const how = { say: UNITS[unit], what: `${noun}s`, factor: unit === "ns" };
  return element("figure", [element("h3", title), chart(numbers, buckets, how, `${title}: ${caption[0]}`), element("figcaption", [about, ...caption].map((line) => element("div", line)))]);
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
  const [median, medianLabel] = numbers.middle;
  const middle = Math.max(0, edges.findLastIndex((edge) => edge <= median));
  const at = left + width * Math.min(middle + (median + (factor ? 0 : 0.5) - edges[middle]) / (edges[middle + 1] - edges[middle]), classes.length);
  svg.append(drawn("line", { x1: at, x2: at, y1: 14, y2: foot, class: "median" }));
  label(medianLabel, Math.min(Math.max(at, 90), 390), 10, "middle");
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
    if (head.campaign) {
      showResult(head.campaign.result);
      showKinds(head.campaign, head);
      showScenarios(head.campaign.scenarios);
      showMatrix(head.campaign, head.capsules);
      showDistributions(head.campaign);
      if (head.campaign.total) showMarkers(head.campaign, head.about);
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
