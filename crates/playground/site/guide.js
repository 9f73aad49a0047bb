// Moves through the lessons. Each step is located in the run by what happens in it, and checked before its text is shown.

import { button, byId } from "./dom.js";
import { catalog } from "./form.js";
import { LESSONS } from "./lessons.js";
import { canUndo, current, show, viewer } from "./session.js";
import { attempt, status } from "./tasks.js";

const ROLES = ["follower", "candidate", "leader"];

const [lessonText, back, next, undo] = ["lesson-text", "lesson-back", "lesson-next", "undo"].map((id) => byId(id, HTMLElement));
const tabs = LESSONS.map(({ title }, lesson) => button(title, () => attempt(() => openLesson({ lesson, step: 0 }))));
/** All steps of all lessons, in order. */
const POSITIONS = LESSONS.flatMap(({ steps }, lesson) => steps.map((_, step) => ({ lesson, step })));

/** @param {LessonPosition} position @returns {Promise<void>} */
export async function openLesson(position) {
  const step = LESSONS[position.lesson].steps[position.step];
  const text = catalog.scenarios.find(({ name }) => name === step.run.scenario)?.text;
  if (text === undefined) throw new Error(`The lesson's scenario, ${step.run.scenario}, is missing.`);
  const setup = { text, seed: "", bug: step.run.bug ?? "", edits: [] };
  // Most steps stay in the run of the step before.
  if (JSON.stringify(current()?.setup) !== JSON.stringify(setup)) await show(setup, { fillsForm: true, lesson: position });
  const [shown, page] = [current(), viewer.page];
  if (!shown || !page) return;
  try {
    // If the check fails, the run is shown without the text.
    shown.lesson = undefined;
    const moments = locate(page.run, step);
    shown.lesson = position;
    status.textContent = "";
    viewer.focusOn(moments, step.showsHeartbeats ?? false);
  } finally {
    updateGuide();
  }
}

/**
 * Finds a step's moments, and throws if the run is not as the step says.
 * @param {RunModel} run @param {LessonStep} step @returns {{from: number, at: number, to: number}}
 */
function locate(run, step) {
  const lines = run.whats.map((_, place) => `n${run.c.node[place] + 1} ${run.words(place)}`.replace(/ +/g, " "));
  /** @param {string} claim @returns {never} */
  const fail = (claim) => { throw new Error(`This lesson does not match the simulator's run: expected ${claim}.`); };
  /** @param {string} event @returns {number} */
  const momentOf = (event) => {
    const place = lines.findIndex((line) => line.includes(event));
    return place < 0 ? fail(`“${event}”`) : run.momentAfter(place);
  };
  const [from, at, to] = [step.from, step.at, step.to].map(momentOf);
  if (from > at || at > to) fail(`“${step.at}” between “${step.from}” and “${step.to}”`);
  for (const event of step.after ?? []) if (momentOf(event) > at) fail(`“${event}” before “${step.at}”`);
  for (const event of step.notYet ?? []) if (momentOf(event) <= at) fail(`“${event}” after “${step.at}”`);
  for (const event of step.never ?? []) if (lines.some((line) => line.includes(event))) fail(`no “${event}”`);
  const states = run.nodes.map((_, node) => describeNode(run, node, at)).join(" | ");
  if (states !== step.nodes) fail(`the nodes “${step.nodes}”, not “${states}”`);
  return { from, at, to };
}

/** A node's state in the form of `LessonStep.nodes`. @param {RunModel} run @param {number} node @param {number} moment @returns {string} */
function describeNode(run, node, moment) {
  const { up, role, term, commit, last } = run.frame(node, moment);
  if (!up) return "down";
  const entries = run.log(node, "memory", moment, 1, last).map((entry, index) => `${entry?.term}${index < commit ? "*" : ""}`);
  return `${ROLES[role]} ${term} [${entries.join(" ")}]`;
}

/** @param {number} by @returns {LessonPosition | undefined} */
function neighbour(by) {
  const position = current()?.lesson;
  return position && POSITIONS[POSITIONS.findIndex(({ lesson, step }) => lesson === position.lesson && step === position.step) + by];
}

/** @param {number} by @returns {Promise<void>} */
async function move(by) {
  const position = neighbour(by);
  if (position) await openLesson(position);
}

/** Shows the lesson that the current run belongs to, if any. @returns {void} */
export function updateGuide() {
  const position = current()?.lesson;
  // Once the reader has begun an exercise, they need the player and undo, and the step's text is no longer true.
  const isGuided = Boolean(position) && !current()?.setup.edits.length;
  viewer.isGuided = isGuided;
  lessonText.hidden = back.hidden = next.hidden = !position;
  undo.hidden = !canUndo() || isGuided && viewer.isSimple;
  tabs.forEach((tab, lesson) => { tab.ariaCurrent = lesson === position?.lesson ? "true" : null; });
  if (!position) return;
  const { steps } = LESSONS[position.lesson];
  const counter = Object.assign(document.createElement("b"), { textContent: `${position.step + 1}/${steps.length}` });
  const { text, exercise } = steps[position.step];
  lessonText.replaceChildren(counter, isGuided ? ` ${text}` : "", exercise ? ` ${exercise}` : "");
  // Unlike `disabled`, this keeps the keyboard focus on the button.
  back.ariaDisabled = String(!neighbour(-1));
  next.ariaDisabled = String(!neighbour(1));
}

byId("lessons", HTMLElement).append(...tabs);
back.addEventListener("click", () => attempt(() => move(-1)));
next.addEventListener("click", () => attempt(() => move(1)));
