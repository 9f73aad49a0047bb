// The legend: a sample and a meaning for every kind of line and mark in the run that is shown.

import { byId } from "./dom.js";

/** Terms reuse the colours after this many. */
const TERM_COLOURS = 8;
const [ACCENT, BAD] = ["var(--accent)", "var(--bad)"];

/** @param {number} width @param {string} shapes @param {string} [colour] @returns {string} */
const sample = (width, shapes, colour = "inherit") => `<svg width="${width}" style="color: ${colour}" aria-hidden="true">${shapes}</svg>`;
/** @param {number} thickness @param {string} [dashes] @returns {string} */
const lane = (thickness, dashes = "") => sample(16, `<path d="M0 7h16" stroke-width="${thickness}" stroke-dasharray="${dashes}"/>`, "var(--dim)");
/** @param {string} head @param {string} [dashes] @returns {string} */
const arrow = (head, dashes = "") => sample(20, `<path d="M0 7h17" stroke-dasharray="${dashes}"/>${head}`);
/** @param {string} symbol @param {string} [colour] @returns {string} */
const sign = (symbol, colour) => sample(Math.max(10, 7 * symbol.length), `<text x="50%" y="11">${symbol}</text>`, colour);
/** @param {string} symbol @param {string} [colour] @returns {string} */
const marker = (symbol, colour) => sample(14, `<circle cx="7" cy="7" r="7"/><text x="7" y="11">${symbol}</text>`, colour);
/** @param {string} attributes @param {string} [term] @returns {string} */
const box = (attributes, term = "") => sample(14, `<rect x="1" y="1" width="12" height="12" ${attributes}/><text x="7" y="11">${term}</text>`);
const FILLED_HEAD = '<path d="M13 4l7 3-7 3z" fill="currentColor" stroke="none"/>';
const STRIPES = '<path d="M1 7l6-6M1 13L13 1M7 13l6-6"/>';

/**
 * The entries, each with whether the run has it. The samples are fixed markup, with no text from the run.
 * @param {RunPage} page @returns {[boolean, string, string][]}
 */
function entriesOf({ run, labels, diagram, only }) {
  const { c, head, flights, clients } = run;
  const [whats, markers] = [new Set(run.whats), new Set(labels.all.map(({ kind }) => kind))];
  const standings = new Set(diagram.segments.flat().map(({ standing }) => standing));
  /** @param {string[]} kinds @returns {boolean} */
  const has = (...kinds) => kinds.some((kind) => whats.has(kind));
  return [
    [true, lane(2), "follower"],
    [true, lane(6), "candidate"],
    [true, lane(12), "leader"],
    [standings.has("learner"), lane(2, "6 3"), "learner"],
    [standings.has("non-member"), lane(2, "1 4"), "not a member"],
    [diagram.segments.flat().some(({ up }) => !up), sample(14, `<rect x="1" y="1" width="12" height="12"/>${STRIPES}`, "var(--dim)"), "down"],
    [true, termSamples([...diagram.segments.flat().filter(({ up }) => up).map(({ term }) => term), ...c.memory_term]), "colour of each term"],
    [true, arrow(FILLED_HEAD), "request"],
    [true, arrow('<path d="M12 4l6 3-6 3"/>'), "reply"],
    [flights.fate.some((fate) => fate > 0 && fate < 6), arrow('<path d="M12 3l8 8m0-8l-8 8" stroke-width="2"/>'), "lost"],
    [flights.fate.includes(6), arrow(""), "in flight at the end"],
    [flights.copy.includes(1), arrow(FILLED_HEAD, "2 3"), "duplicate"],
    [flights.late.includes(1), arrow(FILLED_HEAD, "8 3"), "overtaken"],
    [true, sample(10, '<circle cx="5" cy="7" r="4"/>'), "election timeout"],
    [true, sample(10, '<path d="M5 0v14M2 7h8"/>'), "start"],
    [has("crashed", "halted"), sign("†"), "crash"],
    [true, sample(10, '<path d="M0 4h10M5 7v5"/>'), "fsync"],
    [true, sign("◆"), "commit"],
    [has("requested"), sample(10, '<path d="M1 11h8L5 4z" fill="currentColor" stroke="none"/>'), "client request"],
    [clients.rows > 0, sample(18, '<path d="M1 4v6M17 4v6M1 7h16"/>', "var(--dim)"), "request to reply (c2#1: client 2's first; dashed: no reply)"],
    [clients.contested.length > 0, sign("✗", BAD), "operation in the violation"],
    [head.bands.length > 0, sample(16, '<path d="M0 3h16" stroke="var(--band)" stroke-width="7"/><path d="M0 10h16" stroke="var(--band-1)" stroke-width="7"/><text x="8" y="11">≠</text>'), "partition, a colour per side"],
    [markers.has("cut"), marker("✂"), "entries removed"],
    [markers.has("lost"), marker("✂", BAD), "committed entry removed"],
    [markers.has("leader"), marker("♛"), "new leader"],
    [markers.has("told"), marker("1", ACCENT), "line of the list"],
    [markers.has("broken"), sample(14, '<circle cx="7" cy="7" r="7" fill="currentColor"/>', BAD), "step that broke a rule"],
    [Boolean(head.finding), sample(6, '<path d="M3 0v14" stroke-dasharray="4 2"/>', BAD), "violation"],
    [has("did_not_start", "torn", "partial_write", "failed", "disk"), sign("⚠"), "disk fault"],
    [has("wrote_snapshot"), sign("▣"), "snapshot"],
    [head.configurations.length > 1, sign("⚙"), "new configuration"],
    [has("transfer_asked"), sample(16, '<path d="M0 11h16" stroke-width="2"/>'), "leadership transfer"],
    [only || markers.has("told"), sample(20, `<g opacity="0.25"><path d="M0 7h17"/>${FILLED_HEAD}</g>`), "faded: unrelated to the main events"],
    [true, sample(12, '<path d="M6 0v14"/><circle cx="6" cy="7" r="5"/>', ACCENT), "selected step (its changes are blue in the table)"],
    [true, box('stroke-width="1.5"', "1"), "log entry and its term (● applied, dashed: not durable)"],
    [Boolean(head.contested_index), sign(String(Number(head.contested_index)), BAD), "log index of the violation"],
    [c.frame_covered.some((index) => index > 0), sample(14, `<rect x="1" y="1" width="12" height="12"/>${STRIPES}`, "var(--term-1)"), "entry in a snapshot"],
    [true, "", "time runs left to right, not to scale"],
  ];
}

/** Each colour, with the first term that has it. @param {number[]} allTerms @returns {string} */
function termSamples(allTerms) {
  const sorted = [...new Set(allTerms)].sort((a, b) => a - b);
  const terms = sorted.filter((term) => term === sorted.find((first) => first % TERM_COLOURS === term % TERM_COLOURS));
  const chips = terms.map((term, position) => `<rect x="${position * 16}" width="15" height="14" stroke="none" fill="var(--term-${term % TERM_COLOURS})"/>`
    + `<text x="${position * 16 + 7.5}" y="11">${term}</text>`);
  return sample(terms.length * 16, chips.join(""), "var(--ground)");
}

/** @param {RunPage} page @returns {void} */
export function drawLegend(page) {
  const items = entriesOf(page).filter(([isUsed]) => isUsed).map(([, picture, meaning]) => `<li>${picture}${meaning}</li>`);
  byId("legend", HTMLElement).innerHTML = `${items.join("")}<li class="keyboard dim">keys: ← → step, Enter on the diagram for actions</li>`;
}
