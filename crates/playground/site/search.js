// Runs one seed after another until one fails.

import { Panic } from "./simulator.js";

export const MAX_SEEDS = 5000;
/** A run that panics cannot be drawn, so the search tries this many more seeds for a failure that can. */
const SEEDS_AFTER_PANIC = 20;

/**
 * Returns the first seed that fails without a panic, or else the first that panics.
 * @param {import("./simulator.js").Simulator} simulator @param {Setup} setup @param {(seed: number) => void} onProgress
 * @returns {Promise<number | undefined>}
 */
export async function search(simulator, setup, onProgress) {
  /** @type {number | undefined} */
  let firstPanic;
  for (let seed = 1; seed <= (firstPanic ? firstPanic + SEEDS_AFTER_PANIC : MAX_SEEDS); seed++) {
    onProgress(seed);
    try {
      if (await simulator.ask("fuzz", { setup: { ...setup, seed: String(seed) } })) return seed;
    } catch (error) {
      if (!(error instanceof Panic)) throw error;
      firstPanic ??= seed;
    }
  }
  return firstPanic;
}
