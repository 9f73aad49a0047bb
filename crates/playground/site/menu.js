// The menu of what can be done to a node or a message.

import { describeLink, describeMessage, describeNode, lastSimultaneous, messageOffer, nodeOffer } from "./actions.js";
import { button, byId } from "./dom.js";
import { change, viewer } from "./session.js";
import { attempt, isBusy } from "./tasks.js";

const MARGIN = 8;
const MAX_LISTED_MESSAGES = 40;
/** The actions that the simulator undoes after the chosen time. */
const LASTING_ACTIONS = ["crash", "isolate", "cut"];

const menu = byId("menu", HTMLDialogElement);
const [title, note, items, lastsLabel] = ["menu-title", "menu-note", "menu-items", "menu-lasts"].map((id) => byId(id, HTMLElement));
const lasts = byId("lasts", HTMLSelectElement);

/**
 * Opens the menu for a target, or without one, a list of the targets at the selected step.
 * @param {import("./overlay.js").Overlay} overlay @param {Target | undefined} target @param {Point} point @returns {void}
 */
export function openMenu(overlay, target, point) {
  // The run is about to be replaced, and a change refers to positions in it.
  if (isBusy()) return;
  const { page } = overlay;
  overlay.choose(target);
  if (target) listActions(page, "node" in target ? nodeOffer(page.run, target.node, page.moment) : messageOffer(page.run, target.flight));
  else listTargets(page, (picked) => openMenu(overlay, picked, point));
  menu.onclose = () => {
    // This event is asynchronous, so the menu may be open again.
    if (!menu.open) overlay.choose(undefined);
  };
  if (!menu.open) menu.showModal();
  place(point);
  items.querySelector("button")?.focus();
}

/** @param {RunPage} page @param {(target: Target) => void} onPick @returns {void} */
function listTargets({ run, moment, folding }, onPick) {
  const { sent, end } = run.flights;
  const [first, last] = [run.c.moment_noted[moment - 1] ?? 0, run.c.moment_noted[moment]];
  const flights = [...sent.keys()].filter((flight) => sent[flight] < last && end[flight] >= first && !(folding && run.folded[sent[flight]]));
  [title.textContent, note.textContent, lastsLabel.hidden] = ["Choose a node or a message", "", true];
  items.replaceChildren(
    ...run.nodes.map((_, node) => button(describeNode(run, node, lastSimultaneous(run, moment)), () => onPick({ node, moment }))),
    ...flights.slice(-MAX_LISTED_MESSAGES).map((flight) => button(`${describeMessage(run, flight)}, ${describeLink(run, flight)}`, () => onPick({ flight }))),
  );
}

/** @param {RunPage} page @param {Offer} offer @returns {void} */
function listActions(page, offer) {
  const groups = offer.groups.filter(({ choices }) => choices.length);
  [title.textContent, note.textContent] = [offer.title, offer.note];
  lastsLabel.hidden = !groups.some(({ choices }) => choices.some(({ edit }) => LASTING_ACTIONS.includes(edit.action)));
  items.replaceChildren(...groups.flatMap(/** @returns {HTMLElement[]} */ ({ label, choices }) => {
    const buttons = choices.map((choice) => actionButton(page, choice));
    if (!label) return buttons;
    const row = Object.assign(document.createElement("div"), { className: "bar", role: "group", ariaLabel: label });
    row.append(label, ...buttons);
    return [row];
  }));
}

/** @param {RunPage} page @param {Choice} choice @returns {HTMLButtonElement} */
function actionButton(page, choice) {
  const made = button(choice.label, ({ detail: clickCount }) => {
    const edit = "lasts_ms" in choice.edit ? { ...choice.edit, lasts_ms: Number(lasts.value) } : choice.edit;
    const isTemporary = LASTING_ACTIONS.includes(edit.action) && lasts.value !== "0";
    const done = isTemporary ? choice.done.replace(/\.$/, ` for ${lasts.selectedOptions[0].text}.`) : choice.done;
    menu.close();
    attempt(async () => {
      // A search can finish, and show its run, while the menu is open.
      if (viewer.page !== page) throw new Error("Another run was opened in the meantime. Choose the node or message again.");
      await change({ ...choice, edit, done });
      // The diagram that had the keyboard focus has been replaced.
      if (!clickCount) viewer.focus();
    });
  });
  made.dataset.action = choice.edit.action;
  return made;
}

/** Puts the menu beside a point, within the window. @param {Point} point @returns {void} */
function place({ x, y }) {
  const { offsetWidth: width, offsetHeight: height } = menu;
  /** @param {number} at @param {number} size @param {number} room @returns {string} */
  const fit = (at, size, room) => {
    const beside = at + MARGIN + size <= room - MARGIN ? at + MARGIN : at - MARGIN - size;
    return `${Math.max(Math.min(beside, room - MARGIN - size), MARGIN)}px`;
  };
  Object.assign(menu.style, { left: fit(x, width, document.documentElement.clientWidth), top: fit(y, height, innerHeight) });
}

menu.addEventListener("click", ({ target, clientX: x, clientY: y }) => {
  const { left, right, top, bottom } = menu.getBoundingClientRect();
  // A click on the backdrop has the dialog as its target, as does one on its padding.
  if (target === menu && (x < left || x > right || y < top || y > bottom)) menu.close();
});
items.addEventListener("keydown", (event) => {
  const by = { ArrowDown: 1, ArrowRight: 1, ArrowUp: -1, ArrowLeft: -1 }[event.key];
  if (!by) return;
  event.preventDefault();
  const buttons = [...items.querySelectorAll("button")];
  buttons.at((buttons.findIndex((item) => item === event.target) + by) % buttons.length)?.focus();
});
