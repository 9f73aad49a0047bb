// Runs the visitor's actions one at a time, and shows their progress and errors.

import { byId } from "./dom.js";
import { Simulator } from "./simulator.js";

export const simulator = new Simulator();
export const status = byId("status", HTMLElement);
export const progress = byId("progress", HTMLProgressElement);
const trouble = byId("trouble", HTMLElement);
const stop = byId("stop", HTMLButtonElement);

/** The visitor's actions, of which the first is in progress. @type {{action: () => Promise<void>, isSearch: boolean}[]} */
const queue = [];
/** The name of the run on the screen. */
let shownName = "";

/**
 * Runs an action after the earlier ones. The window gets the event `idle` when none is left.
 * @param {() => Promise<void>} action @param {boolean} [isSearch] whether the next action ends this one
 * @returns {Promise<void>}
 */
export async function attempt(action, isSearch = false) {
  if (queue[0]?.isSearch) simulator.stop();
  // An action reads the controls when it runs, so one that is already waiting covers this one.
  if (queue.findLastIndex((task) => task.action === action) > 0 || queue.push({ action, isSearch }) > 1) return;
  document.documentElement.dataset.ready = "";
  for (; queue.length; queue.shift()) await perform(queue[0].action);
  dispatchEvent(new Event("idle"));
  document.documentElement.dataset.ready = "yes";
}

/** @returns {boolean} */
export function isBusy() {
  return queue.length > 0 && !queue[0].isSearch;
}

/** An error leaves the scenario and the run as they were. @param {() => Promise<void>} action @returns {Promise<void>} */
async function perform(action) {
  trouble.hidden = true;
  const slow = setTimeout(() => { stop.hidden = false; }, 300);
  try {
    await action();
  } catch (error) {
    status.textContent = shownName && `The run below is still that of ${shownName}.`;
    report(error instanceof Error ? error.message : String(error));
  }
  clearTimeout(slow);
  stop.hidden = progress.hidden = true;
}

/** Shows a run's warnings, and remembers its name for later errors. @param {Run} run @returns {void} */
export function announce(run) {
  shownName = run.name;
  report(run.warnings);
}

/** @param {string} message @returns {void} */
function report(message) {
  trouble.textContent = message;
  trouble.hidden = !message;
}

stop.addEventListener("click", () => simulator.stop());
