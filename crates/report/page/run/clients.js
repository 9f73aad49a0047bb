// Client operations, as intervals from the request to the reply, in rows below the nodes.
/* exported Clients */

const CLIENT_ROW = 20;
const MAX_CLIENT_ROWS = 3;

/** @typedef {{name: string, from: number, to: number, isAnswered: boolean, isContested: boolean}} Operation */

class Clients {
  /** @param {RunData} run */
  constructor(run) {
    this.run = run;
    /** @type {Map<string, Operation>} */
    const byName = new Map();
    for (let place = 0; place < run.records; place++) {
      const what = run.whats[place];
      if (what !== "asked" && what !== "asked_again" && what !== "answered") continue;
      const { client, serial } = run.record(place);
      const name = commandName(client, serial);
      const known = byName.get(name);
      if (!known) {
        const isContested = run.head.contested_operations.includes(name);
        byName.set(name, { name, from: place, to: place, isAnswered: false, isContested });
      } else if (!known.isAnswered) {
        // Without a reply, an operation is drawn up to its last retry.
        Object.assign(known, { to: place, isAnswered: what === "answered" });
      }
    }
    this.operations = [...byName.values()];
    this.contested = this.operations.filter(({ isContested }) => isContested);
    this.contested.filter(({ isAnswered }) => !isAnswered).forEach((operation) => { operation.to = run.records - 1; });
    /** The records that must be in view, with room between them. */
    this.places = new Set(this.contested.flatMap(({ from, to, isAnswered }) => isAnswered ? [from, to] : [from]));
    // A violation that is not about clients needs the room for the nodes.
    this.rows = Math.min(this.operations.length, run.head.finding && !this.contested.length ? 1 : MAX_CLIENT_ROWS);
    this.height = this.rows ? this.rows * CLIENT_ROW + 4 : 0;
    /** What was drawn last. @type {(Box & {operation: Operation})[]} */
    this.drawn = [];
    this.omitted = 0;
  }

  /** @param {Operation} operation @returns {string} */
  describe({ name, isAnswered, isContested }) {
    return `${isContested ? "✗ " : ""}${name} ${this.run.head.operations[name] ?? ""}${isAnswered ? "" : " (no reply)"}`;
  }

  /** @param {number} x @param {number} y @returns {Operation | undefined} */
  at(x, y) {
    return this.drawn.find(({ left, right, top, bottom }) => x >= left && x <= right && y >= top && y <= bottom)?.operation;
  }

  /** @param {Painter} diagram @returns {void} */
  draw(diagram) {
    const { g, colours, low, high } = diagram;
    this.drawn = [];
    if (!this.rows) return;
    const top = diagram.height - this.height;
    g.fillStyle = colours.rule;
    g.fillRect(0, top, diagram.width, 1);
    /** @param {Operation} operation */
    const isVisible = ({ from, to }) => to >= low && from <= high;
    const contested = this.contested.filter(isVisible).slice(0, this.rows);
    contested.forEach((operation, row) => this.drawOne(diagram, operation, top + 3 + row * CLIENT_ROW));
    // The others share the remaining rows. Those that would overlap are counted.
    const ends = Array.from({ length: this.rows }, (_, row) => row < contested.length ? Infinity : -Infinity);
    this.omitted = 0;
    for (const operation of this.operations) {
      if (!isVisible(operation) || contested.includes(operation)) continue;
      const row = ends.findIndex((end) => end + 4 <= diagram.x(operation.from));
      if (row < 0) this.omitted++;
      else ends[row] = this.drawOne(diagram, operation, top + 3 + row * CLIENT_ROW);
    }
  }

  /** @param {Painter} diagram @param {Operation} operation @param {number} top @returns {number} its right end */
  drawOne(diagram, operation, top) {
    const { g, colours, spacing } = diagram;
    const left = Math.max(diagram.x(operation.from), -2);
    const right = Math.max(Math.min(diagram.x(operation.to), diagram.width + 2), left + 3);
    const y = top + CLIENT_ROW - 5;
    const colour = operation.isContested ? colours.bad : colours.dim;
    g.save();
    g.strokeStyle = colour;
    g.lineWidth = operation.isContested ? 2.5 : 1;
    g.strokeRect(left, y - 3, 0, 6);
    if (operation.isAnswered) g.strokeRect(right, y - 3, 0, 6);
    else g.setLineDash([3, 3]);
    g.beginPath();
    g.moveTo(left, y);
    g.lineTo(right, y);
    g.stroke();
    g.restore();
    const text = this.describe(operation);
    const x = Math.max(left + 4, diagram.gutter + 20);
    if (operation.isContested) {
      const { width } = g.measureText(text);
      spacing.text(text, [[x, y - 9], [diagram.width - width - 2, y - 9]], colour, colours.ground);
    } else if (right - x > 30) {
      const fitting = [text, operation.name].find((words) => g.measureText(words).width < right - x);
      if (fitting) spacing.text(fitting, [[x, y - 9]], colour, colours.ground);
    }
    this.drawn.push({ left, right, top, bottom: top + CLIENT_ROW, operation });
    return right;
  }
}
