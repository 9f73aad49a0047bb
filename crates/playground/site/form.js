// The fields that choose a run: the scenario and its text, the seed and the bug.

import { byId } from "./dom.js";
import { loadDraft } from "./files.js";
import { PLAYGROUND_SCENARIOS } from "./scenarios.js";

const [OWN, OPENED] = ["your own", "from a file or link"];

export const [scenario, bug] = ["scenario", "bug"].map((id) => byId(id, HTMLSelectElement));
export const seed = byId("seed", HTMLInputElement);
export const text = byId("text", HTMLTextAreaElement);
/** @type {Catalog} */
export const catalog = { scenarios: [], bugs: [] };

/** @param {Catalog} builtIns @returns {void} */
export function fillCatalog({ scenarios, bugs }) {
  Object.assign(catalog, { scenarios: [...PLAYGROUND_SCENARIOS, ...scenarios], bugs });
  scenario.append(...catalog.scenarios.map(({ name }) => new Option(name)), new Option(OWN), Object.assign(new Option(OPENED), { hidden: true }));
  bug.append(...bugs.map(({ name }) => name).sort().map((name) => new Option(name)));
  byId("controls", HTMLFieldSetElement).disabled = false;
  byId("lessons", HTMLElement).inert = false;
}

/** @returns {Setup} */
export function readForm() {
  return { text: text.value, seed: seed.value, bug: bug.value, edits: [] };
}

/** @param {Setup} form @returns {void} */
export function fillForm(form) {
  [text.value, seed.value, bug.value] = [form.text, form.seed, form.bug];
  if (bug.selectedIndex < 0) bug.value = "";
  noteScenario();
}

/** Shows which scenario the text is. @returns {void} */
export function noteScenario() {
  scenario.value = builtIn() ?? (text.value === loadDraft() ? OWN : OPENED);
}

/** The name of the built-in scenario that the editor holds. @returns {string | undefined} */
export function builtIn() {
  return catalog.scenarios.find((known) => known.text === text.value)?.name;
}

/** @param {string} name @returns {void} */
export function chooseScenario(name) {
  text.value = catalog.scenarios.find((known) => known.name === name)?.text ?? loadDraft() ?? text.value;
  seed.value = "";
  noteScenario();
}

/** Disables the fields that the run's scenario fixes. @param {Setup} setup @param {Run} run @returns {void} */
export function lockFields(setup, run) {
  // After a search, the controls still hold the scenario that was fuzzed.
  const isOfControls = setup.text === text.value;
  bug.disabled = isOfControls && run.is_capsule;
  seed.disabled = isOfControls && run.has_fixed_seed;
  if (bug.disabled) bug.value = "";
  bug.options[0].text = isOfControls && run.bug && !bug.value ? `${run.bug} (from the scenario)` : "none";
}
