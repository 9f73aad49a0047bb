// Moves runs into and out of the playground, as links and as files.

import { expandControls } from "./controls.js";
import { byId } from "./dom.js";
import { readScenario, save } from "./files.js";
import { encode } from "./link.js";
import { current, show, viewer } from "./session.js";
import { attempt, status } from "./tasks.js";

const fileInput = byId("file", HTMLInputElement);

/** The text replaces the visitor's only if it runs. @param {File} file @returns {Promise<void>} */
export async function openFile(file) {
  await show({ text: await readScenario(file), seed: "", bug: "", edits: [] }, { fillsForm: true }).catch((error) => {
    throw new Error(error.message.replaceAll("--> scenario.json:", () => `--> ${file.name}:`));
  });
  expandControls(true);
}

/** @returns {Promise<void>} */
async function share() {
  const setup = current()?.setup;
  if (!setup) return;
  history.replaceState(null, "", await encode(setup, viewer.moment));
  const isCopied = await navigator.clipboard?.writeText(location.href).then(() => true, () => false);
  status.textContent = `The link to this run and step is in the address bar${isCopied ? ", and was copied" : ""}.`;
}

/** @returns {void} */
function download() {
  const run = current()?.run;
  if (run) status.textContent = `Saved. Repeat this run with: whitewater ${run.command} ${save(run.name, run.file)} -v`;
}

/** @returns {Promise<void>} */
async function openChosenFile() {
  const file = fileInput.files?.[0];
  fileInput.value = "";
  if (file) await openFile(file);
}

byId("share", HTMLElement).addEventListener("click", () => attempt(share));
byId("download", HTMLElement).addEventListener("click", download);
byId("open", HTMLElement).addEventListener("click", () => fileInput.click());
fileInput.addEventListener("change", () => attempt(openChosenFile));
