// Starts the playground, and connects each new run's page to the lessons, the legend and the menu.

import { expandControls, runForm } from "./controls.js";
import { byId } from "./dom.js";
import { acceptDrops, loadDraft } from "./files.js";
import { fillCatalog, fillForm } from "./form.js";
import { openLesson, updateGuide } from "./guide.js";
import { openMenu } from "./menu.js";
import { Overlay } from "./overlay.js";
import { goBack, viewer } from "./session.js";
import { openFile, openLink } from "./sharing.js";
import { attempt, simulator } from "./tasks.js";

/** Opens the first lesson, unless the visitor has typed a scenario before reloading the page. @returns {Promise<void>} */
async function openDefault() {
  const draft = loadDraft();
  expandControls(draft !== null);
  if (draft === null) return openLesson({ lesson: 0, step: 0 });
  fillForm({ text: draft, seed: "", bug: "", edits: [] });
  await runForm();
}

/** @returns {Promise<void>} */
async function start() {
  fillCatalog(await simulator.ask("catalog", {}));
  if (location.hash.length < 2) return openDefault();
  await openLink().catch(async (error) => {
    await openDefault().catch(() => undefined);
    throw error;
  });
}

/** @param {File} file @returns {void} */
function onDrop(file) {
  attempt(() => openFile(file));
}

viewer.onLoad = (page, frame) => {
  acceptDrops(frame, onDrop);
  const overlay = new Overlay(page, frame, (target, point) => openMenu(overlay, target, point));
};
viewer.onChange = (page) => {
  updateGuide();
  const keys = '<li class="keyboard dim">keys: ← → step, Enter on the diagram for actions</li>';
  byId("legend", HTMLElement).innerHTML = page.legend() + keys;
};
addEventListener("keydown", (event) => {
  const isForRun = ["ArrowLeft", "ArrowRight", "[", "]"].includes(event.key) && !event.altKey && !event.ctrlKey && !event.metaKey;
  if (isForRun && !document.activeElement?.matches("input, select, textarea, dialog *")) viewer.press(event);
});
byId("undo", HTMLElement).addEventListener("click", () => attempt(goBack));
acceptDrops(document, onDrop);
addEventListener("hashchange", () => attempt(openLink));
attempt(start);
