// Starts the playground, and connects each new run's page to the lessons, the legend and the menu.

import { byId } from "./dom.js";
import { acceptDrops } from "./files.js";
import { catalog, fillCatalog } from "./form.js";
import { updateGuide } from "./guide.js";
import { openEntry, remember } from "./history.js";
import { openMenu } from "./menu.js";
import { Overlay } from "./overlay.js";
import { goBack, viewer } from "./session.js";
import { openFile } from "./sharing.js";
import { attempt, simulator } from "./tasks.js";

/** @returns {void} */
function onNavigation() {
  // An action in progress can overwrite these before this one has its turn.
  const { state } = history;
  const address = new URL(location.href);
  attempt(async () => {
    if (!catalog.scenarios.length) fillCatalog(await simulator.ask("catalog", {}));
    await openEntry(state, address);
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
addEventListener("idle", remember);
addEventListener("beforeunload", remember);
addEventListener("popstate", onNavigation);
onNavigation();
