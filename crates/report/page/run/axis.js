// Where things stand from left to right. A place in the order of records has a position that only grows:
// in real time, with equal room for every step, or with room for the causes of a violation alone, or for faults and elections.

const WORLD = new Set(["crashed", "paused", "resumed", "partitioned", "healed", "act", "halted", "did_not_start", "disk", "settling"]);

class Axis {
  constructor(run, mode, lit, folded) {
    this.run = run;
    this.mode = mode;
    this.pos = new Float64Array(run.records);
    if (mode === "time") {
      for (let place = 0; place < run.records; place++) this.pos[place] = (run.c.time[place] - run.c.time[0]) / 1e6;
    } else {
      this.sum(this.weights(mode === "focus" && lit, folded));
    }
    this.length = run.records ? this.pos[run.records - 1] + 1 : 1;
  }

  weights(lit, folded) {
    const { run } = this;
    const crumb = lit ? Math.min(0.02, 0.4 * lit.size / run.records) : 0.02;
    return (place) => {
      const what = run.whats[place];
      const begins = BEGINS.has(what);
      if (run.clients.places.has(place)) return 1;
      if (!begins && !WORLD.has(what)) return 0;
      if (lit) return begins && lit.has(run.c.step[place]) || run.events.has(place) && !run.events.has(place - 1) ? 1 : crumb;
      return folded && run.folded[place] ? 0.02 : 1;
    };
  }

  sum(weight) {
    let at = 0;
    for (let place = 0; place < this.pos.length; place++) {
      at += weight(place);
      this.pos[place] = at;
    }
  }

  ofMoment(moment) {
    return this.run.records ? this.pos[this.run.placeOf(moment)] : 0;
  }

  // The last place that stands at a position or left of it.
  placeAt(position) {
    return lastAtMost(this.pos, position, 0, this.pos.length);
  }

  // Times for the upper edge: multiples of one round interval, each where the run reaches it.
  ticks(view, room) {
    const { pos, run: { c: { time: times } } } = this;
    if (!pos.length) return [];
    const [from, to] = [view.from, view.to].map((position) => interpolate(pos, times, position));
    return roundTicks(from, to, view.width / room).map(({ time, text }) => ({ x: view.x(interpolate(times, pos, time)), text }));
  }
}

// The value at which a column of keys that only grows first reaches `key`.
function interpolate(keys, values, key) {
  const row = lastAtMost(keys, key - 1e-3, 0, keys.length);
  if (row < 0 || row === keys.length - 1) return values[Math.max(row, 0)];
  return values[row] + (values[row + 1] - values[row]) * Math.min((key - keys[row]) / (keys[row + 1] - keys[row]), 1);
}

// A window on the axis: which position is at the left edge, and how many pixels one is wide.
class View {
  constructor(width) {
    this.width = width;
    this.from = 0;
    this.scale = 1;
  }

  x(position) {
    return (position - this.from) * this.scale;
  }

  get to() {
    return this.from + this.width / this.scale;
  }

  show(from, to) {
    this.scale = this.width / Math.max(to - from, 1e-6);
    this.from = from;
  }

  zoom(factor, x) {
    const fixed = this.from + x / this.scale;
    this.scale = Math.min(Math.max(this.scale * factor, 1e-6), 1e5);
    this.from = fixed - x / this.scale;
  }

  // Moves as little as is needed to have a position well inside.
  reveal(position) {
    const x = this.x(position);
    if (x >= this.width * 0.08 && x <= this.width * 0.92) return;
    this.from = position - this.width * 0.5 / this.scale;
  }

  // Never shows more than there is, and an edge beside it.
  clamp(length) {
    const edge = length * (0.02 + 30 / this.width) + 1;
    this.scale = Math.max(this.scale, this.width / (length + 2 * edge));
    const room = this.width / this.scale;
    this.from = Math.min(Math.max(this.from, -edge), length + edge - room);
  }
}
