// What “more controls” reveals: choosing and editing a scenario, and searching for a failure.

import { byId } from "./dom.js";
import { save, saveDraft } from "./files.js";
import { bug, builtIn, catalog, chooseScenario, noteScenario, readForm, scenario, seed, text } from "./form.js";
import { PLAYGROUND_SCENARIOS } from "./scenarios.js";
import { MAX_SEEDS, search } from "./search.js";
import { show, viewer } from "./session.js";
import { Panic } from "./simulator.js";
import { attempt, progress, simulator, status } from "./tasks.js";

const FIRST_BUG = "forgets-vote";

const [controls, editor, more, edit] = ["controls", "editor", "more", "edit"].map((id) => byId(id, HTMLElement));

/** Shows or hides the controls of this page and of the run's page. @param {boolean} isExpanded @returns {void} */
export function expandControls(isExpanded) {
  controls.hidden = !isExpanded;
  more.ariaExpanded = String(isExpanded);
  more.textContent = isExpanded ? "fewer controls" : "more controls";
  if (!isExpanded) showEditor(false);
  viewer.isSimple = !isExpanded;
}

/** @param {boolean} isShown @returns {void} */
function showEditor(isShown) {
  editor.hidden = !isShown;
  edit.ariaExpanded = String(isShown);
}

/** @returns {Promise<void>} */
export async function runForm() {
  noteScenario();
  await show(readForm());
}

/** These scenarios have no random faults, so a search in them would find nothing. @returns {boolean} */
function isPlaygroundScenario() {
  return PLAYGROUND_SCENARIOS.some((known) => known.text === text.value);
}

/** @returns {Promise<void>} */
async function findFailure() {
  if (isPlaygroundScenario()) {
    bug.value ||= FIRST_BUG;
    chooseScenario(catalog.bugs.find(({ name }) => name === bug.value)?.campaign ?? "");
  }
  const form = readForm();
  const where = `${builtIn() ?? "your scenario"}${form.bug ? ` with the bug ${form.bug}` : ""}`;
  const failingSeed = await search(simulator, form, (value) => {
    Object.assign(progress, { hidden: false, max: MAX_SEEDS, value });
    // A screen reader announces every change of the status.
    if (value === 1) status.textContent = `Fuzzing ${where}…`;
  });
  if (!failingSeed) {
    status.textContent = `Seeds 1 to ${MAX_SEEDS} of ${where} passed. The previous run is still shown.`;
    return;
  }
  const setup = { ...form, seed: seed.value = String(failingSeed) };
  progress.removeAttribute("value");
  // The failure is shown at once, so that it stays if shrinking is stopped or panics.
  await show(setup);
  status.textContent = `Seed ${failingSeed} fails. Shrinking it…`;
  const outcome = await showShrunk(setup).catch((error) => `; shrinking did not finish${error instanceof Panic ? ", because a shorter run panics" : ""}`);
  const about = catalog.bugs.find(({ name }) => name === form.bug)?.about ?? "";
  status.textContent = `Seed ${failingSeed} of ${where} fails${outcome}. ${about}`;
}

/** @param {Setup} setup @returns {Promise<string>} a clause for the status line */
async function showShrunk(setup) {
  const shrunk = await simulator.ask("shrink", { setup });
  if (!shrunk) return "";
  await show({ text: shrunk.text, seed: "", bug: "", edits: [] }, { form: setup });
  return shrunk.to <= shrunk.from ? `; shrunk from ${shrunk.from} steps to ${shrunk.to}` : "";
}

/** @returns {Promise<void>} */
async function chooseBug() {
  const planted = catalog.bugs.find(({ name }) => name === bug.value);
  // A scripted scenario stays, such as figure 8 with the bug that it is about.
  const isGeneric = isPlaygroundScenario() || builtIn()?.startsWith("campaign/");
  if (planted && isGeneric) chooseScenario(planted.campaign);
  await runForm();
  if (planted) status.textContent = `${planted.about}${seed.disabled ? "" : " Press “find a failure”."}`;
}

more.addEventListener("click", () => expandControls(Boolean(controls.hidden)));
edit.addEventListener("click", () => showEditor(Boolean(editor.hidden)));
scenario.addEventListener("change", () => {
  chooseScenario(scenario.value);
  attempt(runForm);
});
bug.addEventListener("change", () => attempt(chooseBug));
seed.addEventListener("change", () => attempt(runForm));
text.addEventListener("input", () => {
  saveDraft(text.value);
  noteScenario();
});
text.addEventListener("keydown", (event) => {
  if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) attempt(runForm);
});
byId("apply", HTMLElement).addEventListener("click", () => attempt(runForm));
byId("fuzz", HTMLElement).addEventListener("click", () => attempt(findFailure, true));
byId("save", HTMLElement).addEventListener("click", () => save("scenario", text.value));
