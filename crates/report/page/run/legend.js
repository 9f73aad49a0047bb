// The legend: a sample and a meaning for every kind of line and mark in the run that is shown.
/* exported legendMarkup */

/** Terms reuse the colours after this many. */
const TERM_COLOURS = 8;
const [ACCENT, BAD] = ["var(--accent)", "var(--bad)"];

/** @param {number} width @param {string} shapes @param {string} [colour] @returns {string} */
const sample = (width, shapes, colour = "inherit") => `<svg width="${width}" style="color: ${colour}" aria-hidden="true">${shapes}</svg>`;
/** @param {number} thickness @param {string} [dashes] @returns {string} */
const laneSample = (thickness, dashes = "") => sample(16, `<path d="M0 7h16" stroke-width="${thickness}" stroke-dasharray="${dashes}"/>`, "var(--dim)");
/** @param {string} head @param {string} [dashes] @returns {string} */
const arrowSample = (head, dashes = "") => sample(20, `<path d="M0 7h17" stroke-dasharray="${dashes}"/>${head}`);
/** @param {string} symbol @param {string} [colour] @returns {string} */
const signSample = (symbol, colour) => sample(Math.max(10, 7 * symbol.length), `<text x="50%" y="11">${symbol}</text>`, colour);
/** @param {string} symbol @param {string} [colour] @returns {string} */
const markerSample = (symbol, colour) => sample(14, `<circle cx="7" cy="7" r="7"/><text x="7" y="11">${symbol}</text>`, colour);
/** @param {string} attributes @param {string} [term] @returns {string} */
const boxSample = (attributes, term = "") => sample(14, `<rect x="1" y="1" width="12" height="12" ${attributes}/><text x="7" y="11">${term}</text>`);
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
    [true, laneSample(2), "follower"],
    [true, sample(16, '<rect y="3" width="16" height="8" stroke-width="1.5"/>', "var(--dim)"), "candidate"],
    [true, laneSample(12), "leader"],
    [standings.has("learner"), laneSample(2, "6 3"), "learner"],
    [standings.has("non-member"), laneSample(2, "1 4"), "not a member"],
    [diagram.segments.flat().some(({ up }) => !up), sample(14, `<rect x="1" y="1" width="12" height="12"/>${STRIPES}`, "var(--dim)"), "down"],
    [true, termSamples([...diagram.segments.flat().filter(({ up }) => up).map(({ term }) => term), ...c.memory_term]), "colour of each term"],
    [true, arrowSample(FILLED_HEAD), "request"],
    [true, arrowSample('<path d="M12 4l6 3-6 3"/>'), "reply"],
    [flights.fate.some((fate) => fate > 0 && fate < 6), arrowSample('<path d="M12 3l8 8m0-8l-8 8" stroke-width="2"/>'), "lost"],
    [flights.fate.includes(6), arrowSample(""), "in flight at the end"],
    [flights.copy.includes(1), arrowSample(FILLED_HEAD, "2 3"), "duplicate"],
    [flights.late.includes(1), arrowSample(FILLED_HEAD, "8 3"), "overtaken"],
    [true, sample(10, '<circle cx="5" cy="7" r="4"/>'), "election timeout"],
    [true, sample(10, '<path d="M5 0v14M2 7h8"/>'), "start"],
    [has("crashed", "halted"), signSample("†"), "crash"],
    [true, sample(10, '<path d="M0 4h10M5 7v5"/>'), "fsync"],
    [true, signSample("◆"), "commit"],
    [has("requested"), sample(10, '<path d="M1 11h8L5 4z" fill="currentColor" stroke="none"/>'), "client request"],
    [clients.rows > 0, sample(18, '<path d="M1 4v6M17 4v6M1 7h16"/>', "var(--dim)"), "request to reply (c2#1: session 2's first; dashed: no reply)"],
    [clients.contested.length > 0, signSample("✗", BAD), "operation in the violation"],
    [head.bands.length > 0, sample(16, '<path d="M0 3h16" stroke="var(--band)" stroke-width="7"/><path d="M0 10h16" stroke="var(--band-1)" stroke-width="7"/><text x="8" y="11">≠</text>'), "partition, a colour per side"],
    [head.faults.some((fault) => fault.needs_band), sample(16, '<path d="M0 7h16" stroke="var(--band)" stroke-width="12"/>'), "fault"],
    [markers.has("cut"), markerSample("✂"), "entries removed"],
    [markers.has("lost"), markerSample("✂", BAD), "committed entry removed"],
    [markers.has("leader"), markerSample("♛"), "new leader"],
    [markers.has("told"), markerSample("1", ACCENT), "line of the list"],
    [markers.has("broken"), sample(14, '<circle cx="7" cy="7" r="7" fill="currentColor"/>', BAD), "step that broke a rule"],
    [Boolean(head.finding), sample(6, '<path d="M3 0v14" stroke-dasharray="4 2"/>', BAD), "violation"],
    [has("did_not_start", "torn", "partial_write", "failed", "disk"), signSample("⚠"), "disk fault"],
    [has("wrote_snapshot"), signSample("▣"), "snapshot"],
    [head.configurations.length > 1, signSample("⚙"), "new configuration"],
    [has("transfer_asked"), sample(16, '<path d="M0 11h16" stroke-width="2"/>'), "leadership transfer"],
    [only || markers.has("told"), sample(20, `<g opacity="0.25"><path d="M0 7h17"/>${FILLED_HEAD}</g>`), "faded: unrelated to the main events"],
    [true, sample(12, '<path d="M6 0v14"/><circle cx="6" cy="7" r="5"/>', ACCENT), "selected step (its changes are blue in the table)"],
    [true, boxSample('stroke-width="1.5"', "1"), "log entry and its term (● applied, dashed: not durable)"],
    [Boolean(head.contested_index), signSample(String(Number(head.contested_index)), BAD), "log index of the violation"],
    [c.frame_covered.some((index) => index > 0), sample(14, `<rect x="1" y="1" width="12" height="12"/>${STRIPES}`, "var(--term-1)"), "entry in a snapshot"],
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

/** The items of a list. @param {RunPage} page @returns {string} */
function legendMarkup(page) {
  return entriesOf(page).filter(([isUsed]) => isUsed).map(([, picture, meaning]) => `<li>${picture}${meaning}</li>`).join("");
}
