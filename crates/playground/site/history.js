// Opens the run that an entry of the browser's history stands for. Each entry stores the last run that it showed, so a
// reload and the back button return to it.

import { expandControls, runForm } from "./controls.js";
import { loadDraft } from "./files.js";
import { fillForm, readForm } from "./form.js";
import { openLesson } from "./guide.js";
import { decode } from "./link.js";
import { current, show, viewer } from "./session.js";
import { isBusy } from "./tasks.js";

/** Stores the run on the screen in the current entry. @returns {void} */
export function remember() {
  const shown = current();
  // While an entry is being opened, the screen still has the run of another.
  if (!shown || isBusy()) return;
  const { setup, form, lesson } = shown;
  /** @type {Remembered} */
  const state = { setup, form, lesson, fields: readForm(), moment: viewer.moment, camera: viewer.camera, isExpanded: !viewer.isSimple };
  history.replaceState(state, "");
}

/** @param {Remembered | null} state @param {URL} address @returns {Promise<void>} */
export async function openEntry(state, address) {
  if (!state && !address.hash) return openDefault();
  try {
    await (state ? restore(state) : openLink(address.hash));
    history.replaceState(state, "", address);
  } catch (error) {
    if (!current()) await openDefault().catch(() => undefined);
    throw error;
  }
}

/** @param {Remembered} state @returns {Promise<void>} */
async function restore({ setup, form, lesson, fields, moment, camera, isExpanded }) {
  expandControls(isExpanded);
  if (lesson && !setup.edits.length) await openLesson(lesson);
  else await show(setup, { form, fillsForm: true, camera, lesson });
  viewer.page?.select(moment);
  fillForm(fields);
}

/** A link opens with all controls and the explanation of its run, as its author saw it. @param {string} fragment @returns {Promise<void>} */
async function openLink(fragment) {
  const { setup, moment } = await decode(fragment);
  expandControls(true);
  (await show(setup, { fillsForm: true })).page.select(moment);
}

/** Opens the first lesson, unless the visitor has typed a scenario in this tab. @returns {Promise<void>} */
async function openDefault() {
  const draft = loadDraft();
  expandControls(draft !== null);
  if (draft === null) return openLesson({ lesson: 0, step: 0 });
  fillForm({ text: draft, seed: "", bug: "", edits: [] });
  await runForm();
}
