// What the diagram shows beyond the basic algorithm: configurations, leadership transfers, partition groups and other faults.
/* exported Features, standingOf */

/**
 * Whether a node votes, according to the configuration that it uses itself.
 * @param {RunData} run @param {number} node @param {number | undefined} configuration
 * @returns {"voter" | "learner" | "non-member"}
 */
function standingOf(run, node, configuration) {
  if (configuration === undefined) return "voter";
  const { voters, learners } = run.head.configurations[configuration];
  if (voters.includes(node)) return "voter";
  return learners.includes(node) ? "learner" : "non-member";
}

class Features {
  /** @param {RunData} run */
  constructor(run) {
    this.run = run;
    /** @type {{node: number, target: number, from: number, to: number, outcome: string}[]} */
    this.transfers = [];
    /** The configurations that leaders adopt. @type {{node: number, place: number, text: string}[]} */
    this.changes = [];
    this.findTransfers();
    run.nodes.forEach((_, node) => this.findChanges(node));
  }

  /** @returns {void} */
  findTransfers() {
    const { whats, records, c } = this.run;
    const outcomes = new Map([["transfer_done", ""], ["transfer_gave_up", ", aborted"], ["transfer_refused", ", rejected"], ["crashed", ", cut off"]]);
    /** @type {typeof this.transfers} */
    let open = [];
    for (let place = 0; place < records; place++) {
      const outcome = outcomes.get(whats[place]);
      if (whats[place] === "transfer_asked") {
        const transfer = { node: c.node[place], target: c.peer[place], from: place, to: records - 1, outcome: ", unfinished" };
        open.push(transfer);
        this.transfers.push(transfer);
      } else if (outcome !== undefined) {
        const isCrash = whats[place] === "crashed";
        const matching = open.filter(({ node, target }) => node === c.node[place] && (isCrash || target === c.peer[place]));
        // A rejection answers the latest request; an earlier one is still in progress.
        const ended = whats[place] === "transfer_refused" ? matching.slice(-1) : matching;
        ended.forEach((transfer) => Object.assign(transfer, { to: place, outcome }));
        open = open.filter((transfer) => !ended.includes(transfer));
      }
    }
  }

  /** @param {number} node @returns {void} */
  findChanges(node) {
    const { c, head, nodes } = this.run;
    for (let row = nodes[node].from + 1; row < nodes[node].to; row++) {
      const leads = c.frame_up[row] && c.frame_role[row] === 2;
      if (leads && c.frame_configuration[row] !== c.frame_configuration[row - 1]) {
        this.changes.push({ node, place: this.run.placeOf(c.frame_moment[row]), text: head.configurations[c.frame_configuration[row]].text });
      }
    }
  }

  /** @param {Painter} diagram @returns {void} */
  draw(diagram) {
    const { g, colours, spacing, low, high, lane } = diagram;
    const below = Math.min(lane / 2 - 5, 19);
    g.strokeStyle = colours.text;
    for (const { node, target, from, to, outcome } of this.transfers) {
      if (to < low || from > high) continue;
      const [left, right, y] = [diagram.x(from), diagram.x(to), diagram.y(node) + diagram.thickness / 2 + 3];
      g.strokeRect(left, y, Math.max(right - left, 3), 1);
      const x = Math.max(left, diagram.gutter);
      spacing.text(`transfer to ${nodeName(target)}${outcome}`, [[x, diagram.y(node) + below], [x + 14, diagram.y(node) + below]], colours.text, colours.ground);
    }
    for (const { node, place, text } of this.changes.filter((change) => change.place >= low && change.place <= high)) {
      const [x, y] = [diagram.x(place), diagram.y(node)];
      g.strokeRect(x, y - below, 0, 2 * below);
      const left = x - g.measureText(`⚙ ${text}`).width;
      spacing.text(`⚙ ${text}`, [[x + 3, y + below], [x + 12, y - below], [x + 12, y + below], [left - 12, y + below]], colours.text, colours.ground);
    }
  }

  /** Draws a band above the lanes for each lasting fault that has no sign of its own. @param {Painter} diagram @returns {void} */
  drawFaults(diagram) {
    const { g, colours, spacing, width } = diagram;
    g.fillStyle = colours.band;
    for (const { start, end, label, needs_band: needsBand } of this.run.head.faults) {
      if (!needsBand) continue;
      const [left, right] = [Math.max(diagram.xOfTime(start), 0), Math.min(diagram.xOfTime(end), width)];
      if (left > right) continue;
      g.fillRect(left, 16, Math.max(right - left, 2), 12);
      // Simultaneous faults share the band, so a label moves right until it finds room.
      const lefts = [3, 50, 100, 150, 200, 300].map((by) => left + by).filter((x) => x + g.measureText(label).width < right);
      spacing.text(label, lefts.map((x) => [x, 22]), colours.text);
    }
  }

  /** Shades the lanes of a partition, each group in its own colour. @param {Painter} diagram @param {Band} band @returns {void} */
  shade(diagram, { from, to, nodes, groups }) {
    const { g, colours, lane } = diagram;
    const x = Math.max(diagram.x(from), 0);
    const width = Math.max(Math.min(diagram.x(to), diagram.width) - x, 2);
    (groups.length ? groups : [nodes]).forEach((group, number) => {
      g.fillStyle = colours[["band", "band-1", "band-2"][number % 3]];
      for (const node of group) {
        g.fillRect(x, diagram.y(node) - lane / 2, width, lane);
        if (!groups.length || width < 60) continue;
        const y = diagram.y(node) + Math.min(lane / 2 - 5, 12);
        diagram.spacing.text(`group ${number + 1}`, [[x + width - 46, y], [x + width / 2, y]], colours.dim);
      }
    });
  }
}
