// Reads and saves scenarios: files, and the visitor's draft.

import { MAX_BYTES } from "./link.js";

/** Accepts UTF-8 and UTF-16, like the command. @param {File} file @returns {Promise<string>} */
export async function readScenario(file) {
  if (file.size > MAX_BYTES) throw new Error(`${file.name} is larger than 1 MB, so it is too large for the playground.`);
  const bytes = new Uint8Array(await file.arrayBuffer());
  const encoding = new Map([["255,254", "utf-16le"], ["254,255", "utf-16be"]]).get(bytes.subarray(0, 2).join()) ?? "utf-8";
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch (cause) {
    throw new Error(`${file.name} is not a text file. Open a scenario or a capsule.`, { cause });
  }
}

/** @param {string} stem @param {string} text @returns {string} the name of the file */
export function save(stem, text) {
  const link = document.createElement("a");
  link.download = `${stem.replace(/[^\w-]/g, "_")}.json`;
  link.href = URL.createObjectURL(new Blob([text], { type: "application/json" }));
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
  return link.download;
}

/** @param {Document} target @param {(file: File) => void} onDrop @returns {void} */
export function acceptDrops(target, onDrop) {
  target.addEventListener("dragover", (event) => event.preventDefault());
  target.addEventListener("drop", (event) => {
    const file = event.dataTransfer?.files[0];
    if (!file) return;
    event.preventDefault();
    onDrop(file);
  });
}

const DRAFT = "whitewater-scenario";
/** @type {string | null} */
let draft = null;

/** Keeps what the visitor has typed, also across a reload. @param {string} text @returns {void} */
export function saveDraft(text) {
  draft = text;
  try {
    sessionStorage.setItem(DRAFT, text);
  } catch {
    // Storage can be full or switched off.
  }
}

/** @returns {string | null} */
export function loadDraft() {
  try {
    return draft ?? sessionStorage.getItem(DRAFT);
  } catch {
    return null;
  }
}
