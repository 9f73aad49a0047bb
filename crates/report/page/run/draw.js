// The diagram: lanes, roles by shape, terms by colour, messages and faults.

const THICK = [0.2, 0.7, 1]; // of a leader's line
const LANE_DASHES = { voter: [], learner: [6, 3], "non-member": [1, 4] };
const DASHES = { plain: [], copy: [2, 3], late: [8, 3] };
const TOP = 32;
const SIGNS = { crashed: "†", halted: "†", did_not_start: "⚠", torn: "⚠", partial_write: "⚠", failed: "⚠", disk: "⚠", wrote_snapshot: "▣", committed: "◆" };
const MOST_ARROWS = 2500;
const MOST_MARKS = 12000;
const APART = 4; // pixels between faded arrows
const NOTABLE = new Set(["crashed", "started", "halted", "did_not_start"]);
const MARKED = new Set([...NOTABLE, "synced", "committed", "election_timeout", "requested", "torn", "partial_write", "failed", "disk", "wrote_snapshot"]);

const termHue = (term) => "--term-" + (term % 8);

class Diagram {
  constructor(run, canvas, colours) {
    this.run = run;
    this.canvas = canvas;
    this.colours = colours;
    this.segments = run.nodes.map((_, node) => this.segmentsOf(node));
    this.bands = this.bandsOf();
    this.features = new Features(run);
    this.gutter = 26;
    this.notable = [];
    for (let place = 0; place < run.records; place++) if (NOTABLE.has(run.whats[place])) this.notable.push(place);
  }

  resize(width, height) {
    const ratio = window.devicePixelRatio || 1;
    const lane = (height - TOP - 4 - this.run.clients.height) / this.run.head.nodes;
    Object.assign(this, { width, height, lane, thickness: Math.max(Math.min(lane * 0.3, 14), 6) });
    this.canvas.width = Math.round(width * ratio);
    this.canvas.height = Math.round(height * ratio);
    this.g = this.canvas.getContext("2d");
    this.g.setTransform(ratio, 0, 0, ratio, 0, 0);
  }

  y(node) {
    return TOP + (node + 0.5) * this.lane;
  }

  nodeAt(y) {
    return Math.min(Math.max(Math.floor((y - TOP) / this.lane), 0), this.run.head.nodes - 1);
  }

  // Stretches of one node's life with one role in one term, or down.
  segmentsOf(node) {
    const segments = [];
    const { from, to } = this.run.nodes[node];
    for (let row = from; row < to; row++) {
      const { moment, up, role, term, configuration } = this.run.frameRow(row);
      const standing = standingOf(this.run, node, configuration);
      const last = segments[segments.length - 1];
      if (last && last.up === up && last.role === role && last.term === term && last.standing === standing) continue;
      const place = this.run.placeOf(moment);
      if (last) last.to = place;
      segments.push({ from: place, to: this.run.records - 1, up, role, term, standing });
    }
    // In a window, the first start of a node is a restart.
    if (this.run.head.window?.start) return segments;
    // Before its first step, a node has shown no term yet.
    const start = this.run.whats.findIndex((what, place) => what === "started" && this.run.c.node[place] === node);
    const shown = start < 0 ? -1 : this.run.placeOf(this.run.momentOf(this.run.c.step[start]));
    return segments.length > 1 && segments[1].from <= shown ? segments.slice(1) : segments;
  }

  // Each partition, from its beginning to its end.
  bandsOf() {
    return this.run.head.bands.map((band) => ({ ...band, words: this.run.words(band.from) }));
  }

  // The order decides which text gets the room.
  draw(scene, labels) {
    const { g } = this;
    Object.assign(this, scene);
    this.low = Math.max(0, this.axis.placeAt(this.view.from) - 1);
    this.high = Math.min(this.run.records - 1, this.axis.placeAt(this.view.to) + 1);
    g.clearRect(0, 0, this.width, this.height);
    g.font = "11px system-ui, sans-serif";
    g.textBaseline = "middle";
    this.spacing = new Spacing(g, this.width, this.height);
    this.drawNames();
    this.drawViolation();
    labels.place(scene, this);
    this.run.clients.draw(this);
    this.features.draw(this);
    this.drawBands();
    this.features.drawFaults(this);
    this.run.nodes.forEach((_, node) => this.drawLane(node));
    this.drawArrows();
    this.drawMarks();
    this.drawNotes(labelArrows(this.run, this));
    this.drawTicks();
    this.drawCursor();
    this.onDraw?.();
    this.run.nodes.forEach((_, node) => g.clearRect(0, this.y(node) - 8, this.gutter - 2, 16));
    this.spacing.drawTexts();
  }

  drawNames() {
    const { spacing, colours } = this;
    this.run.nodes.forEach((_, node) => spacing.text(nodeName(node), [[3, this.y(node)]], colours.text));
    if (this.run.clients.rows) spacing.text("clients", [[3, this.height - this.run.clients.height + 9]], colours.text, colours.ground);
  }

  drawNotes(hasArrowLabels) {
    const counts = [[this.omitted, "message"], [this.run.clients.omitted, "operation"]].filter(([count]) => count);
    const omitted = `not drawn: ${counts.map(([count, noun]) => `${grouped(count)} ${noun}${count > 1 ? "s" : ""}`).join(", ")}`;
    const text = [counts.length && omitted, !hasArrowLabels && "zoom in for labels", this.axis.mode !== "time" && "time not to scale"].filter(Boolean).join("; ");
    const right = this.width - this.g.measureText(text).width - 4;
    const bottom = this.height - this.run.clients.height - 7;
    if (text) this.spacing.text(text, [[right, bottom], [right, 22], [4, bottom], [4, 22], [right, 8]], this.colours.dim, this.colours.ground);
  }

  x(place) {
    return this.view.x(this.axis.pos[place]);
  }

  xOfTime(time) {
    return this.view.x(interpolate(this.run.c.time, this.axis.pos, time));
  }

  faint(step) {
    return this.lit && !this.lit.has(step) ? 0.13 : 1;
  }

  drawTicks() {
    const { g } = this;
    g.globalCompositeOperation = "destination-over";
    g.fillStyle = this.colours.rule;
    // A tick without room for its label is drawn too, so that compressed time shows as crowded lines.
    // The last of a crowd gets the label, because that is the time of the steps below the text.
    for (const { x, text } of this.axis.ticks(this.view, 80).reverse()) {
      this.spacing.text(text + " ", [[x + 3, 8]], this.colours.dim, this.colours.ground);
      g.fillRect(x, 2, 1, this.height);
    }
    g.globalCompositeOperation = "source-over";
  }

  drawBands() {
    const { g } = this;
    for (const [i, band] of this.bands.entries()) {
      if (band.to < this.low || band.from > this.high) continue;
      this.features.shade(this, band);
      const x = Math.max(this.x(band.from), 0);
      g.fillStyle = this.colours.band;
      g.fillRect(x, 16, Math.max(this.x(band.to) - x, 2), 12);
      const next = i + 1 < this.bands.length ? Math.min(this.x(this.bands[i + 1].from), this.width) : this.width;
      if (next - x > 30) this.spacing.text(clipped(g, "≠ " + band.words, next - x - 6), [[x + 3, 22]], this.colours.text);
    }
  }

  drawLane(node) {
    const { g, colours } = this;
    const y = this.y(node);
    for (const { from, to, up, role, term, standing } of this.segments[node]) {
      if (to < this.low || from > this.high) continue;
      const x = Math.max(this.x(from), -20);
      const end = Math.max(Math.min(this.x(to), this.width + 20), x + 1);
      if (!up) {
        this.hatch(x, y - this.thickness / 2, end - x, this.thickness);
        continue;
      }
      const thick = Math.max(THICK[role] * this.thickness, 2);
      g.save();
      Object.assign(g, { strokeStyle: colours[termHue(term)], lineWidth: role === 1 ? 1.5 : thick, globalAlpha: this.lit ? 0.85 : 1 });
      g.setLineDash(role === 2 ? [] : LANE_DASHES[standing]);
      g.beginPath();
      g.moveTo(x, y);
      g.lineTo(end, y);
      if (role === 1) {
        g.strokeRect(x, y - thick / 2, end - x, thick);
        Object.assign(g, { lineWidth: thick, globalAlpha: 0.15 });
      }
      g.stroke();
      g.restore();
      const left = Math.max(x, this.gutter) + 4;
      if (end - left < 30) continue;
      const words = [ROLES[role], standing].filter((word) => word !== "follower" && word !== "voter");
      const label = [[...words, `term ${term}`].join(", "), words.join(", ") || `term ${term}`].find((text) => g.measureText(text).width < end - left - 4);
      if (!label) continue;
      const inside = thick >= 12;
      const lefts = [0, 12, 30, 60].map((by) => left + by).filter((at) => at + g.measureText(label).width < end);
      this.spacing.text(label, lefts.map((at) => [at, inside ? y + 1 : y - thick / 2 - 6]), inside ? colours.ground : colours.text, inside ? colours[termHue(term)] : colours.ground);
    }
  }

  hatch(x, y, width, height) {
    const { g } = this;
    g.save();
    g.beginPath();
    g.rect(x, y, width, height);
    g.clip();
    g.strokeStyle = this.colours.dim;
    g.beginPath();
    for (let at = Math.floor((x - height) / 7) * 7; at < x + width; at += 7) {
      g.moveTo(at, y + height);
      g.lineTo(at + height, y);
    }
    g.stroke();
    g.restore();
    g.strokeStyle = this.colours.dim;
    g.strokeRect(x, y, width, height);
  }

  // The messages that can be seen, heartbeats left out if they are folded and did not lead to the failure.
  visibleFlights() {
    const { sent, end, reach } = this.run.flights;
    const found = [];
    for (let block = 0; block < reach.length; block++) {
      if (reach[block] < this.low || sent[block << 8] > this.high) continue;
      for (let i = block << 8; i < Math.min((block + 1) << 8, sent.length); i++) {
        if (end[i] < this.low || sent[i] > this.high || this.folding && this.run.folded[sent[i]] && !this.isLit(i) && !this.isBlamed(i)) continue;
        found.push(i);
      }
    }
    return found;
  }

  drawArrows() {
    const all = this.visibleFlights();
    this.arrows = [];
    let flights = this.lit ? all.filter((i) => this.isLit(i)) : all;
    const apart = this.lit ? spaced(APART) : () => false;
    all.filter((i) => apart(this.x(this.run.flights.sent[i])) && !this.isLit(i)).forEach((i) => this.drawArrow(i, 0.1));
    const wanted = flights.length;
    if (wanted > MOST_ARROWS) flights = flights.filter((i) => this.lit || this.run.c.kind[this.run.flights.sent[i]] < 2);
    flights = flights.slice(0, MOST_ARROWS);
    this.omitted = wanted - flights.length;
    flights.forEach((i) => this.drawArrow(i, this.lit ? 1 : 0.75));
  }

  // Whether a message began a step that broke a rule.
  isBlamed(i) {
    const { end, fate } = this.run.flights;
    this.blamedSteps ??= new Set(this.run.head.story.filter(({ broken }) => broken).map(({ step }) => step));
    return fate[i] === 0 && this.blamedSteps.has(this.run.c.step[end[i]]);
  }

  // Of what led there: messages from one lit step to another, and lost ones that a lit step sent.
  isLit(i) {
    if (!this.lit) return false;
    const { sent, end, fate } = this.run.flights;
    const { step } = this.run.c;
    return this.lit.has(step[sent[i]]) && (fate[i] !== 0 || this.lit.has(step[end[i]]));
  }

  drawArrow(i, alpha) {
    const { g, run, colours } = this;
    const { sent, end, fate, copy, late } = run.flights;
    const c = run.c;
    const place = sent[i];
    const [x0, y0, y1] = [this.x(place), this.y(c.node[place]), this.y(c.peer[place])];
    let x1 = this.x(end[i]);
    let y = y1;
    if (fate[i] !== 0 && end[i] === place) {
      x1 = x0 + Math.min(40, Math.max(12, this.view.scale));
      y = y0 + (y1 - y0) * 0.45;
    }
    this.arrows.push({ flight: i, x0, y0, x1, y1: y, alpha });
    g.globalAlpha = alpha;
    g.strokeStyle = g.fillStyle = colours[termHue(run.record(place).term)];
    g.lineWidth = this.lit && alpha === 1 ? 1.8 : 1.1;
    g.setLineDash(copy[i] ? DASHES.copy : late[i] ? DASHES.late : DASHES.plain);
    g.beginPath();
    g.moveTo(x0, y0);
    g.lineTo(x1, y);
    g.stroke();
    g.setLineDash([]);
    if (fate[i] === 0) this.arrowHead(x0, y0, x1, y, c.kind[place]);
    else if (fate[i] !== 6) this.cross(x1, y);
    g.lineWidth = 1;
    g.globalAlpha = 1;
  }

  // Filled for what asks for something, open for an answer.
  arrowHead(x0, y0, x1, y1, kind) {
    const { g } = this;
    const angle = Math.atan2(y1 - y0, x1 - x0);
    const back = 7;
    g.beginPath();
    g.moveTo(x1 - back * Math.cos(angle - 0.4), y1 - back * Math.sin(angle - 0.4));
    g.lineTo(x1, y1);
    g.lineTo(x1 - back * Math.cos(angle + 0.4), y1 - back * Math.sin(angle + 0.4));
    if (kind === 1 || kind === 3) g.stroke();
    else g.fill();
  }

  cross(x, y) {
    const { g } = this;
    g.lineWidth = 2;
    g.beginPath();
    g.moveTo(x - 4, y - 4);
    g.lineTo(x + 4, y + 4);
    g.moveTo(x + 4, y - 4);
    g.lineTo(x - 4, y + 4);
    g.stroke();
  }

  drawMarks() {
    const crowd = this.high - this.low > MOST_MARKS;
    const places = crowd ? this.notable.filter((place) => place >= this.low && place <= this.high) : range(this.low, this.high);
    const apart = [...this.run.nodes, ...this.run.nodes].map(() => spaced(3 * APART));
    for (const place of places) {
      const what = this.run.whats[place];
      if (!MARKED.has(what)) continue;
      this.g.globalAlpha = this.run.events.has(place) ? 1 : this.faint(this.run.c.step[place]);
      if (this.g.globalAlpha < 1 && !apart[this.run.c.node[place]](this.x(place))) continue;
      if (SIGNS[what] && !apart[this.run.c.node[place] + this.run.nodes.length](this.x(place))) continue;
      this.mark(what, this.x(place), this.y(this.run.c.node[place]));
    }
    this.g.globalAlpha = 1;
  }

  mark(what, x, y) {
    const { g, colours } = this;
    const edge = this.thickness / 2;
    g.fillStyle = g.strokeStyle = colours.text;
    g.beginPath();
    if (SIGNS[what]) {
      const sides = what === "committed" ? [1] : [-1, 1];
      if (g.globalAlpha === 1 || what !== "committed") {
        this.spacing.text(SIGNS[what], sides.map((side) => [x - 4, y + side * (edge + 7)]), g.globalAlpha < 1 ? colours.dim : colours.text);
      }
    } else if (what === "synced") {
      g.moveTo(x, y + edge);
      g.lineTo(x, y + edge + 4);
    } else if (what === "election_timeout") {
      g.arc(x, y, 4, 0, 7);
    } else if (what === "requested") {
      g.moveTo(x - 3, y + edge + 4);
      g.lineTo(x + 3, y + edge + 4);
      g.lineTo(x, y + edge - 1);
      g.fill();
    } else if (what === "started") {
      g.moveTo(x, y - edge);
      g.lineTo(x, y + edge);
    }
    g.stroke();
  }

  drawViolation() {
    const { g, spacing, colours } = this;
    if (this.violation === null) return;
    const at = this.view.x(this.axis.ofMoment(this.violation));
    g.strokeStyle = colours.bad;
    g.setLineDash([4, 4]);
    g.beginPath();
    g.moveTo(at, 2);
    g.lineTo(at, this.height);
    g.stroke();
    g.setLineDash([]);
    spacing.text("violation", [[at - g.measureText("violation").width - 4, 8], [at + 4, 8]], colours.bad);
  }

  drawCursor() {
    const { g } = this;
    const x = this.view.x(this.axis.ofMoment(this.moment));
    g.strokeStyle = this.colours.accent;
    g.lineWidth = 1.5;
    g.beginPath();
    g.moveTo(x, 14);
    g.lineTo(x, this.height);
    g.stroke();
    g.beginPath();
    if (this.run.c.moment_step[this.moment]) g.arc(x, this.y(this.run.c.moment_node[this.moment]), 9, 0, 7);
    g.stroke();
    g.lineWidth = 1;
  }

  // The step whose mark is nearest to a point: of the node whose lane it is in, if that has one nearby.
  stepNear(x, y) {
    const position = this.view.from + x / this.view.scale;
    const middle = Math.max(0, this.axis.placeAt(position));
    const node = this.nodeAt(y);
    let best = null;
    for (let place = Math.max(0, middle - 3000); place < Math.min(this.run.records, middle + 3000); place++) {
      const step = this.run.c.step[place];
      if (this.run.begin[step] !== place || this.lit && this.axis.mode === "story" && !this.lit.has(step)) continue;
      const away = Math.abs(this.x(place) - x) + (this.run.c.node[place] === node ? 0 : 30);
      if (!best || away < best.away) best = { step, away };
    }
    return best && best.step;
  }
}

// Returns true for positions that are so far beyond the last one for which it did.
function spaced(pixels) {
  let last = -Infinity;
  return (x) => {
    const apart = x - last >= pixels;
    if (apart) last = x;
    return apart;
  };
}

function* range(low, high) {
  for (let place = low; place <= high; place++) yield place;
}

function clipped(g, text, width) {
  if (g.measureText(text).width <= width) return text;
  while (text && g.measureText(text + "…").width > width) text = text.slice(0, -1);
  return text + "…";
}

// The whole run in a strip, with the window on it.
class Minimap {
  constructor(diagram, canvas) {
    this.diagram = diagram;
    this.canvas = canvas;
  }

  resize(width, height) {
    const ratio = window.devicePixelRatio || 1;
    Object.assign(this, { width, height });
    this.canvas.width = Math.round(width * ratio);
    this.canvas.height = Math.round(height * ratio);
    this.g = this.canvas.getContext("2d");
    this.g.setTransform(ratio, 0, 0, ratio, 0, 0);
    this.still = null;
  }

  x(position) {
    return position / this.axis.length * this.width;
  }

  draw({ axis, view, story, moment }) {
    const { g, width, height } = this;
    const { colours } = this.diagram;
    if (this.axis !== axis || !this.still || this.ground !== colours.ground) {
      this.axis = axis;
      this.ground = colours.ground;
      this.drawStill(story);
    }
    g.clearRect(0, 0, width, height);
    g.save();
    g.setTransform(1, 0, 0, 1, 0, 0);
    g.drawImage(this.still, 0, 0);
    g.restore();
    g.fillStyle = colours.window;
    const from = this.x(view.from);
    g.fillRect(from, 0, Math.max(this.x(view.to) - from, 3), height);
    g.strokeStyle = colours.accent;
    g.strokeRect(from, 0.5, Math.max(this.x(view.to) - from, 3), height - 1);
    g.fillStyle = colours.accent;
    g.fillRect(this.x(axis.ofMoment(moment)) - 1, 0, 2, height);
  }

  drawStill(story) {
    const { diagram, axis, g, width, height } = this;
    g.clearRect(0, 0, width, height);
    const lane = height / diagram.segments.length;
    diagram.segments.forEach((segments, node) => {
      for (const { from, to, up, role, term } of segments) {
        const thick = up ? [0.5, 1, lane * 0.8][role] : lane * 0.5;
        g.fillStyle = up ? diagram.colours[termHue(term)] : diagram.colours.rule;
        const x = this.x(axis.pos[from]);
        g.fillRect(x, (node + 0.5) * lane - thick / 2, Math.max(this.x(axis.pos[to]) - x, 1), thick);
      }
    });
    [...story].sort((a, b) => a.broken - b.broken).forEach(({ moment, broken }) => {
      g.fillStyle = broken ? diagram.colours.bad : diagram.colours.dim;
      g.fillRect(this.x(axis.ofMoment(moment)) - 0.5, 0, 1.5, height);
    });
    this.still = document.createElement("canvas");
    Object.assign(this.still, { width: this.canvas.width, height: this.canvas.height });
    this.still.getContext("2d").drawImage(this.canvas, 0, 0);
  }
}
