// The run on the screen, changes to it, and the earlier runs that undo returns to.

import { describeLaterActions } from "./actions.js";
import { byId } from "./dom.js";
import { fillForm, lockFields, readForm, text } from "./form.js";
import { LESSONS } from "./lessons.js";
import { announce, simulator, status } from "./tasks.js";
import { Viewer } from "./viewer.js";

const MAX_HISTORY = 30;

export const viewer = new Viewer(byId("viewer", HTMLElement));
/** What was shown, latest last. @type {Shown[]} */
const shown = [];

/** @returns {Shown | undefined} */
export function current() {
  return shown.at(-1);
}

/** @returns {boolean} */
export function canUndo() {
  return shown.length > 1;
}

/** @param {Shown} entry @returns {Promise<RunPage>} */
async function draw({ setup, run, camera }) {
  const page = await viewer.show(run.page, camera);
  byId("digest", HTMLElement).textContent = run.digest;
  lockFields(setup, run);
  announce(run);
  // The address would now lead to another run.
  history.replaceState(history.state, "", location.pathname);
  return page;
}

/**
 * Runs a setup and shows it. The fields get the setup only if `fillsForm` is set.
 * @param {Setup} setup @param {{form?: Setup, fillsForm?: boolean, camera?: Camera, lesson?: LessonPosition}} [options]
 * @returns {Promise<{page: RunPage, run: Run}>}
 */
export async function show(setup, { form = setup, fillsForm = false, camera, lesson } = {}) {
  // A lesson's text stays until the next one replaces it.
  if (!lesson) status.textContent = "Running…";
  const run = await simulator.ask("run", { setup });
  const previous = current();
  if (previous) Object.assign(previous, { moment: viewer.moment, camera: viewer.camera });
  // Undo brings back what was typed, even if it never ran.
  if (previous && fillsForm) previous.form = readForm();
  const entry = { setup, form, run, moment: 0, camera, lesson };
  shown.push(entry);
  shown.splice(0, shown.length - MAX_HISTORY);
  if (fillsForm) fillForm(form);
  const page = await draw(entry);
  status.textContent = lesson ? "" : `Click a node or a message to change the run${run.has_fixed_seed ? "" : ", or choose a bug and press “find a failure”"}.`;
  return { page, run };
}

/** @param {Choice} choice @returns {Promise<void>} */
export async function change({ edit, done }) {
  const { setup, form, lesson: position } = shown[shown.length - 1];
  // A change leaves the lesson, unless the lesson asks for it.
  const lesson = position && LESSONS[position.lesson].steps[position.step].exercise ? position : undefined;
  const { page, run } = await show({ ...setup, edits: [...setup.edits, edit] }, { form, camera: viewer.camera, lesson });
  page.select(page.run.momentAfter(run.changed_at - 1));
  const later = describeLaterActions(page.run, run.changed_at) ?? "The run is the same up to here.";
  status.textContent = `${done} ${later} Press “play” to watch what follows, or make another change.`;
}

/** @returns {Promise<void>} */
export async function goBack() {
  if (!canUndo()) return;
  const isTyped = shown.pop()?.form.text !== text.value;
  const entry = shown[shown.length - 1];
  // Text that was typed and never ran is not replaced.
  if (!isTyped) fillForm(entry.form);
  (await draw(entry)).select(entry.moment);
  status.textContent = entry.lesson ? "" : "Back at the previous run.";
}
