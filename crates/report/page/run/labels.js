// Markers on the diagram: the numbers of the lines in the list beside it, and signs for new leaders and removed entries.
// They are elements of the page, so that they can be read aloud and clicked.

const MOST_LABELS = 120;

class Labels {
  constructor(run, layer, choose) {
    Object.assign(this, { run, layer, choose });
    this.all = [...this.storyLabels(), ...this.recordLabels()];
  }

  storyLabels() {
    return this.run.head.story.map((line, i) => ({
      moment: line.moment, step: line.step, node: this.nodeOf(line), short: String(i + 1),
      text: `${i + 1}  ${line.text}`,
      kind: line.broken ? "broken" : "told", weight: line.broken ? 0 : 1,
    }));
  }

  // An action belongs to no node, so its marker goes to the first one that it names.
  nodeOf({ node, place, text }) {
    const named = this.run.whats[place] === "act" && /\bn(\d+)\b/.exec(text.split(". ")[0]);
    return named && named[1] >= 1 && named[1] <= this.run.head.nodes ? named[1] - 1 : node;
  }

  // New leaders that the list does not name, and entries that were removed or overwritten.
  recordLabels() {
    const labels = [];
    const { finding } = this.run.head;
    const told = new Set(this.run.head.story.filter(({ text }) => text.includes("leader")).map(({ step }) => step));
    for (let place = 0; place < this.run.records; place++) {
      const what = this.run.whats[place];
      const leads = what === "became" && this.run.c.kind[place] === 2;
      if (!leads && what !== "truncated") continue;
      const { node, step, term } = this.run.record(place);
      if (leads && told.has(step)) continue;
      const text = leads ? `${nodeName(node)} becomes leader of term ${term}` : this.cutWords(place);
      const lost = !leads && finding && this.wasCommitted(place);
      labels.push({ place, step, node, text, short: leads ? "♛" : "✂", kind: leads ? "leader" : lost ? "lost" : "cut", weight: lost ? 1 : leads ? 2 : 3 });
    }
    return labels;
  }

  // Returns true if a node had committed the first entry that was removed here.
  wasCommitted(place) {
    const { run } = this;
    const { node, step, last_index } = run.record(place);
    const before = run.momentOf(step) - 1;
    const [held] = run.log(node, "memory", before, last_index + 1, last_index + 1);
    return run.nodes.some(({ from, to }, other) => {
      const row = run.c.frame_commit.subarray(from, to).findIndex((commit) => commit > last_index);
      const moment = row < 0 ? Infinity : run.c.frame_moment[from + row];
      return moment <= before && sameEntry(held, run.log(other, "memory", moment, last_index + 1, last_index + 1)[0]);
    });
  }

  // The entry at the first index that was removed, and the one that replaced it in the same step.
  cutWords(place) {
    const { run } = this;
    const { node, step, last_index, from } = run.record(place);
    const index = last_index + 1;
    const after = run.momentOf(step);
    const [held] = run.log(node, "memory", after - 1, index, index);
    const [holds] = run.log(node, "memory", after, index, index);
    const more = from > index ? `; drops ${from - index} more` : "";
    const of = held ? ` (term ${held.term})` : "";
    if (!holds) return `${nodeName(node)} removes entry ${index}${of}${more}`;
    return `${nodeName(node)} overwrites entry ${index}${of} with an entry from term ${holds.term}${more}`;
  }

  x(label, axis, view) {
    return view.x(label.place === undefined ? axis.ofMoment(label.moment) : axis.pos[label.place]);
  }

  // Places the visible markers, each with a line to its step. One without room is left out.
  place({ axis, view, lit }, diagram) {
    const seen = this.all
      .map((label) => ({ ...label, x: this.x(label, axis, view) }))
      .filter(({ x, kind, step }) => x >= 0 && x <= view.width && (!lit || kind === "told" || kind === "broken" || lit.has(step)));
    seen.sort((a, b) => a.weight - b.weight || a.x - b.x);
    const placed = seen.slice(0, MOST_LABELS).map((label) => this.button(label, diagram));
    this.layer.replaceChildren(...placed.filter((button) => button));
  }

  button(label, diagram) {
    const { g, spacing, colours, lane, thickness } = diagram;
    const y = diagram.y(label.node);
    const width = Math.max(16, 6 + 7 * label.short.length);
    const box = spacing.marker(label.x, y, width, Math.min(thickness / 2 + 3, Math.max(lane / 2 - 16, 0)));
    if (!box) return null;
    g.strokeStyle = label.kind === "broken" ? colours.bad : colours.accent;
    g.beginPath();
    g.moveTo(label.x, y);
    g.lineTo(box.left + width / 2, box.top + 8);
    g.stroke();
    // The list beside the diagram has the same links, so the keyboard skips these.
    const button = element("button", label.short, { class: `label ${label.kind}`, title: label.text, "aria-label": label.text, tabindex: -1 });
    Object.assign(button.dataset, { step: label.step, node: nodeName(label.node), text: label.text });
    Object.assign(button.style, { left: `${box.left}px`, top: `${box.top}px`, width: `${width}px` });
    button.addEventListener("click", () => this.choose(label));
    return button;
  }
}
