// Round numbers for the axes, and times as short text.
/* exported roundTicks, shortDuration */

/** The lowest of 1, 2, 5, 10, 20 and so on that is at least `min`. @param {number} min @returns {number} */
function roundNumber(min) {
  const power = 10 ** Math.floor(Math.log10(min));
  return power * ([1, 2, 5].find((factor) => factor * power >= min) ?? 10);
}

/** A round duration of at least `min`, and at least a microsecond. @param {number} min @returns {number} */
function roundInterval(min) {
  const clockIntervals = [30, 60, 120, 300, 600, 1200, 1800, 3600].map((count) => count * 1e9);
  if (min <= 20e9) return roundNumber(Math.max(min, 1000));
  return clockIntervals.find((interval) => interval >= min) ?? 3600e9 * roundNumber(min / 3600e9);
}

/**
 * The multiples of one round interval between two times, in nanoseconds.
 * @param {number} from @param {number} to @param {number} maxCount @returns {{time: number, text: string}[]}
 */
function roundTicks(from, to, maxCount) {
  const interval = roundInterval((to - from) / Math.max(maxCount, 2));
  const [unit, suffix] = interval >= 60e9 ? [60e9, "min"] : to < 1e9 ? [1e6, "ms"] : [1e9, "s"];
  const ticks = [];
  for (let time = Math.ceil(from / interval) * interval; time <= to; time += interval) ticks.push({ time, text: `${time / unit}${suffix}` });
  return ticks;
}

/** A duration, rounded down to three significant digits as in the terminal. @param {number} nanos @returns {string} */
function shortDuration(nanos) {
  const [unit, suffix] = nanos >= 1e9 ? [1e9, "s"] : nanos >= 1e6 ? [1e6, "ms"] : [1e3, "µs"];
  const precision = Math.min(10 ** Math.max(String(Math.floor(nanos)).length - 3, 0), 1e9);
  return `${(nanos - nanos % precision) / unit}${suffix}`;
}
