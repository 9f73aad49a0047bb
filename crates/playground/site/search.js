// Fuzzes a setup a few seeds at a time, and picks the failure to show.

export const MAX_SEEDS = 5000;
const SEEDS_PER_REQUEST = 10;
/** A lost entry or a second leader says more than a broken invariant, so the search continues for one. */
const SEEDS_AFTER_FIRST_FAILURE = 300;

/**
 * Returns the first safety violation, or else the first failure of any kind.
 * @param {import("./simulator.js").Simulator} simulator @param {Setup} setup
 * @param {(seeds: number, failed: number, limit: number) => void} onProgress
 * @returns {Promise<Failure | undefined>}
 */
export async function search(simulator, setup, onProgress) {
  /** @type {Failure[]} */
  const failures = [];
  let limit = MAX_SEEDS;
  for (let first = 1; first <= limit; first += SEEDS_PER_REQUEST) {
    const batch = await simulator.ask("fuzz", { setup, first, count: SEEDS_PER_REQUEST });
    const unsafe = batch.find((failure) => failure.is_unsafe);
    if (unsafe) return unsafe;
    failures.push(...batch);
    if (failures.length) limit = Math.min(limit, failures[0].seed + SEEDS_AFTER_FIRST_FAILURE);
    onProgress(first + SEEDS_PER_REQUEST - 1, failures.length, limit);
  }
  return failures[0];
}
