// The overview: outages, faults, roles, latency and throughput on one linear time axis.
/* exported Overview */

/** The margins of the plotted area, in pixels. The left one holds the names and the scales. */
const PLOT = { left: 58, right: 14, top: 18 };
/** The height of a line of text, and of a row of outages or faults. */
const ROW = 16;
const FONT = "11px system-ui, sans-serif";
const MAX_FAULT_ROWS = 5;
/** With more faults in view, many have no room for a label, so a line counts them. */
const MAX_UNCOUNTED_FAULTS = 8;
const MAX_LINKED_OUTAGES = 3;
/** A pointer that moves further than this selects a period instead of a time. */
const DRAG_PIXELS = 5;

/** @typedef {{top: number, height: number}} Strip */

/** @param {number} count @param {string} noun @returns {string} */
const counted = (count, noun) => `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`;

/** A text, followed by ever shorter forms without its last parts. @param {string} text @param {string} separator @returns {string[]} */
function shortenings(text, separator) {
  return text.split(separator).map((_, dropped, parts) => dropped ? `${parts.slice(0, -dropped).join(separator)}…` : text);
}

class Overview {
  /** @param {RunPage} page @param {HTMLElement} section */
  constructor(page, section) {
    const { c: { time }, head, whats, clients } = page.run;
    this.page = page;
    this.canvas = /** @type {HTMLCanvasElement} */ (section.querySelector("canvas"));
    this.g = /** @type {CanvasRenderingContext2D} */ (this.canvas.getContext("2d"));
    this.spacing = new Spacing(this.g, 0, 0);
    /** @param {string} selector */
    const part = (selector) => /** @type {HTMLElement} */ (section.querySelector(selector));
    this.summary = part("#summary");
    this.readout = part("#readout");
    this.showAll = part("#show-all");
    this.selection = part("#selection");
    this.start = head.window?.start ?? 0;
    this.end = Math.max(head.window?.end ?? head.time_ns, time.at(-1) ?? 0, 1e6);
    /** The period in view. */
    this.period = { start: this.start, end: this.end };
    this.recoveryStart = time[whats.indexOf("settling")] ?? Infinity;
    // Without clients, the only requests are the few probes of the recovery check.
    const operations = clients.operations.some(({ from }) => time[from] < this.recoveryStart) ? clients.operations : [];
    // A request at the edge of a window may have had its answer outside it.
    this.requests = operations.filter(({ isAnswered }) => isAnswered || !head.window).map(({ from, to, isAnswered }) => ({ start: time[from], end: isAnswered ? time[to] : Infinity }));
    this.answered = this.requests.filter(({ end }) => end < Infinity);
    /** What the readout says about each bar that was drawn last. @type {(Box & {text: string})[]} */
    this.bars = [];
    this.width = 0;
    this.summarize();
    this.listen();
    new ResizeObserver(() => this.draw()).observe(part("#chart"));
  }

  /** @returns {void} */
  summarize() {
    const { outages } = this.page.run.head;
    const heading = this.summary.appendChild(document.createElement("strong"));
    const total = outages.reduce((sum, { start, end }) => sum + end - start, 0);
    // Outages are measured only before the recovery check, so "no outage" alone would flatter a cluster that stalls.
    if (outages.length) heading.textContent = `${counted(outages.length, "outage")}, ${shortDuration(total)} in total`;
    else if (!this.requests.length) heading.textContent = "no client requests";
    else if (!this.answered.length) heading.textContent = "no request was answered";
    else heading.textContent = this.recoveryStart < Infinity ? "no outage before the recovery check" : "no outage";
    if (this.page.run.head.window) heading.textContent += " in the recorded part of the run";
    heading.classList.toggle("outage", outages.length > 0);
    const longest = outages.toSorted((a, b) => b.end - b.start - (a.end - a.start)).slice(0, MAX_LINKED_OUTAGES);
    longest.forEach(({ start, end }, position) => {
      const link = Object.assign(document.createElement("button"), { textContent: `${shortDuration(end - start)} at ${shortDuration(start)}` });
      link.onclick = () => this.page.goToTime(start);
      this.summary.append(position ? " " : outages.length > 1 ? "; longest: " : ": ", link);
    });
  }

  /** @returns {void} */
  listen() {
    const { canvas, selection } = this;
    /** Where the pointer was pressed. @type {number | undefined} */
    let anchor;
    canvas.onpointerdown = ({ offsetX, pointerId, button }) => {
      if (button !== 0) return;
      anchor = offsetX;
      canvas.setPointerCapture(pointerId);
    };
    canvas.onpointermove = ({ offsetX: x, offsetY: y }) => {
      const bars = this.bars.filter(({ left, right, top, bottom }) => x >= left - 2 && x <= right + 2 && y >= top && y <= bottom);
      this.readout.textContent = [`${(this.timeAt(x) / 1e9).toFixed(3)}s`, ...bars.slice(0, 3).map(({ text }) => text)].join("; ");
      Object.assign(selection.style, { left: `${Math.min(anchor ?? x, x)}px`, width: `${Math.abs(x - (anchor ?? x))}px` });
    };
    canvas.onpointerup = ({ offsetX }) => {
      if (anchor === undefined) return;
      const [start, end] = [anchor, offsetX].map((x) => this.timeAt(x)).sort((a, b) => a - b);
      if (Math.abs(offsetX - anchor) <= DRAG_PIXELS) this.page.goToTime(end);
      else if (end - start >= 1e4) this.zoom({ start, end });
    };
    canvas.onlostpointercapture = () => {
      anchor = undefined;
      selection.style.width = "0";
    };
    this.showAll.onclick = () => this.zoom({ start: this.start, end: this.end });
  }

  /** @param {Period} period @returns {void} */
  zoom(period) {
    this.period = period;
    this.showAll.toggleAttribute("disabled", period.start === this.start && period.end === this.end);
    this.draw();
  }

  /** Times that are out of view are at the edges. @param {number} time @returns {number} */
  x(time) {
    const { start, end } = this.period;
    return PLOT.left + this.width * Math.min(Math.max((time - start) / (end - start), 0), 1);
  }

  /** @param {number} x @returns {number} */
  timeAt(x) {
    const { start, end } = this.period;
    return start + (end - start) * Math.min(Math.max((x - PLOT.left) / this.width, 0), 1);
  }

  /** @param {Period} period @returns {boolean} */
  isVisible({ start, end }) {
    return start <= this.period.end && end >= this.period.start;
  }

  /** @returns {void} */
  draw() {
    const { canvas, g } = this;
    const { clientWidth, clientHeight } = /** @type {HTMLElement} */ (canvas.parentElement);
    if (!clientWidth) return;
    this.width = clientWidth - PLOT.left - PLOT.right;
    g.font = FONT;
    const faultRows = this.packFaults();
    const isCrowded = faultRows.flat().length > MAX_UNCOUNTED_FAULTS;
    const { outages, faults, nodes, latency, throughput, height } = this.layOut(faultRows.length + Number(isCrowded), clientHeight);
    Object.assign(canvas, { width: clientWidth * devicePixelRatio, height: height * devicePixelRatio }).style.height = `${height}px`;
    this.selection.style.height = canvas.style.height;
    g.scale(devicePixelRatio, devicePixelRatio);
    Object.assign(g, { font: FONT, textBaseline: "middle" });
    this.spacing = new Spacing(g, clientWidth, height);
    this.bars = [];
    this.drawAxis(height);
    this.drawFaults(faultRows, faults, nodes, [latency, throughput]);
    if (isCrowded) this.countFaults(faultRows.flat(), faults.top + faults.height - ROW);
    this.drawOutages(outages, height);
    this.drawNodes(nodes);
    if (this.requests.length) {
      this.drawLatency(latency);
      this.drawThroughput(throughput);
    }
    this.spacing.drawTexts();
  }

  /** Divides the height, and exceeds it if the strips would be too thin. @param {number} faultRows @param {number} available */
  layOut(faultRows, available) {
    const nodeCount = this.page.run.nodes.length;
    const hasRequests = this.requests.length > 0;
    let height = PLOT.top;
    /** @param {number} size @param {number} gap @returns {Strip} */
    const strip = (size, gap) => ({ top: (height += gap + size) - size, height: size });
    const [outages, faults] = [strip(ROW + 4, ROW), strip(Math.max(faultRows, 1) * ROW, 6)];
    const lane = Math.floor((available - height - 10) * (hasRequests ? 0.4 : 1) / nodeCount);
    const nodes = strip(nodeCount * Math.min(Math.max(lane, 4), hasRequests ? 28 : 48), 6);
    const gap = hasRequests ? ROW + 12 : 0;
    const rest = hasRequests ? Math.max(available - height - 2 * gap - 8, 150) : 0;
    const [latency, throughput] = [strip(Math.floor(rest * 0.62), gap), strip(Math.floor(rest * 0.38), gap)];
    return { outages, faults, nodes, latency, throughput, height: height + 8 };
  }

  /** Fills a period, at least a pixel wide. @param {Period} period @param {Strip} strip @param {string} colour @returns {Box} */
  fill({ start, end }, { top, height }, colour) {
    const left = this.x(start);
    const right = Math.max(this.x(end), left + 1);
    this.g.fillStyle = this.page.colours[colour];
    this.g.fillRect(left, top, right - left, height);
    return { left, right, top, bottom: top + height };
  }

  /** Writes the first text that fits into a bar. @param {Box} box @param {string[]} texts @param {string} colour @returns {boolean} */
  label({ left, right, top, bottom }, texts, colour) {
    const text = bottom - top >= 11 && right - left > 16 && texts.find((words) => this.g.measureText(words).width + 5 < right - left);
    return Boolean(text) && this.spacing.text(String(text), [[left + 3, (top + bottom) / 2 + 1]], this.page.colours[colour]);
  }

  /** Writes in the left margin. @param {string} text @param {number} y @returns {void} */
  name(text, y) {
    this.spacing.text(text, [[PLOT.left - 6 - this.g.measureText(text).width, y]], this.page.colours.dim);
  }

  /** @param {string} text @param {number} y @returns {void} */
  gridLine(text, y) {
    this.fill(this.period, { top: Math.round(y), height: 1 }, "rule");
    this.name(text, y);
  }

  /** @param {string} text @param {Strip} strip @returns {void} */
  title(text, { top }) {
    this.spacing.text(text, [[PLOT.left + 4, top - 11]], this.page.colours.text, this.page.colours.ground);
  }

  /** @param {number} height @returns {void} */
  drawAxis(height) {
    const { g, spacing, page: { colours, run: { head } } } = this;
    const whole = { top: PLOT.top, height: height - PLOT.top };
    const recovery = { start: this.recoveryStart, end: this.end };
    if (this.isVisible(recovery)) this.bars.push({ ...this.fill(recovery, whole, "recovery"), text: "recovery check" });
    for (const { time, text } of roundTicks(this.period.start, this.period.end, this.width / 70)) {
      const [x, width] = [this.x(time), g.measureText(text).width];
      this.fill({ start: time, end: time }, { top: PLOT.top - 4, height }, "rule");
      spacing.text(text, [[x - width / 2, 7], [x - width, 7]], colours.text);
    }
    /** @type {[string, number, string][]} */
    const marks = [["violation", head.finding?.time ?? Infinity, "bad"], ["recovery check", this.recoveryStart, "dim"]];
    for (const [text, time, colour] of marks.filter(([, time]) => this.isVisible({ start: time, end: time }))) {
      const { left, right } = this.fill({ start: time, end: time }, whole, colour);
      const y = PLOT.top + 7;
      if (!spacing.text(text, [[right + 3, y]], colours[colour])) spacing.text(`${text} →`, [[left - g.measureText(`${text} →`).width - 2, y]], colours[colour], colours.ground);
    }
  }

  /** @param {Strip} strip @param {number} height @returns {void} */
  drawOutages(strip, height) {
    const { colours, run: { head } } = this.page;
    const y = strip.top + strip.height / 2;
    this.name("outages", y);
    const bars = head.outages.filter((outage) => this.isVisible(outage)).map((outage) => {
      // Even an outage of a second in an hour must stand out.
      const shown = { start: outage.start, end: Math.max(outage.end, this.timeAt(this.x(outage.start) + 3)) };
      const text = shortDuration(outage.end - outage.start);
      this.bars.push({ ...this.fill(shown, { top: strip.top, height: height - strip.top }, "outage"), text: `outage of ${text}` });
      return { box: this.fill(shown, strip, "bad"), text };
    });
    bars.forEach(({ box, text }, position) => {
      const beside = { ...box, left: box.right, right: bars[position + 1]?.box.left ?? this.x(this.end) };
      if (!this.label(box, [`no write acknowledged for ${text}`, text], "ground")) this.label(beside, [text], "bad");
    });
    if (!bars.length) this.spacing.text("none", [[PLOT.left + 4, y]], colours.dim);
  }

  /** Puts each fault in view into the first free row, or else into the one that is free soonest. @returns {Fault[][]} */
  packFaults() {
    /** @type {{end: number, faults: Fault[]}[]} */
    const rows = [];
    const visible = this.page.run.head.faults.filter((fault) => this.isVisible(fault));
    for (const fault of visible) {
      let row = rows.find(({ end }) => end < fault.start);
      if (!row && rows.length < MAX_FAULT_ROWS) rows.push(row = { end: 0, faults: [] });
      row ??= rows.reduce((a, b) => b.end < a.end ? b : a);
      const labelWidth = visible.length > MAX_UNCOUNTED_FAULTS ? 0 : this.g.measureText(fault.label).width + 8;
      row.end = Math.max(row.end, fault.end, this.timeAt(this.x(fault.start) + labelWidth));
      row.faults.push(fault);
    }
    return rows.map(({ faults }) => faults);
  }

  /** @param {Fault[][]} rows @param {Strip} strip @param {Strip} lanes @param {Strip[]} plots @returns {void} */
  drawFaults(rows, strip, lanes, plots) {
    const lane = lanes.height / this.page.run.nodes.length;
    this.name("faults", strip.top + ROW / 2);
    if (!rows.length) this.spacing.text("none", [[PLOT.left + 4, strip.top + ROW / 2]], this.page.colours.dim);
    // The shade is opaque, so that overlapping faults do not darken it, and it stays behind the grid.
    this.g.globalCompositeOperation = "destination-over";
    for (const fault of rows.flat()) {
      fault.nodes.forEach((node) => this.fill(fault, { top: lanes.top + node * lane, height: lane }, "fault-shade"));
      plots.forEach((plot) => this.fill(fault, plot, "fault-shade"));
    }
    this.g.globalCompositeOperation = "source-over";
    rows.forEach((faults, row) => faults.forEach((fault, position) => {
      const box = this.fill(fault, { top: strip.top + row * ROW, height: ROW - 2 }, "fault");
      this.fill({ start: fault.start, end: fault.start }, { top: box.top, height: ROW - 2 }, "dim");
      this.bars.push({ ...box, text: fault.end > fault.start ? `${fault.label}, for ${shortDuration(fault.end - fault.start)}` : fault.label });
      // A label may run on past a short fault, up to the next one.
      this.label({ ...box, right: this.x(faults[position + 1]?.start ?? this.end) }, shortenings(fault.label, " "), "text");
    }));
  }

  /** Lists the most frequent faults. @param {Fault[]} faults @param {number} top @returns {void} */
  countFaults(faults, top) {
    /** @type {Map<string, number>} */
    const counts = new Map();
    faults.forEach(({ label }) => counts.set(label, (counts.get(label) ?? 0) + 1));
    const list = [...counts].sort((a, b) => b[1] - a[1]).slice(0, 12).map(([label, count]) => `${label} (${count})`);
    const text = `${counted(faults.length, "fault")}: ${list.join(", ")}${counts.size > list.length ? "…" : ""}`;
    this.label({ left: PLOT.left, right: PLOT.left + this.width, top, bottom: top + ROW }, shortenings(text, ", "), "dim");
  }

  /** @param {Strip} strip @returns {void} */
  drawNodes(strip) {
    const { diagram: { segments }, run: { c: { time }, records } } = this.page;
    const lane = strip.height / segments.length;
    const thickness = Math.min(Math.max(lane - 4, 3), 16);
    segments.forEach((nodeSegments, node) => {
      const top = strip.top + node * lane;
      this.name(nodeName(node), top + lane / 2);
      for (const { from, to, up, role, term, standing } of nodeSegments) {
        const period = { start: time[from], end: to === records - 1 ? this.end : time[to] };
        if (!this.isVisible(period)) continue;
        const state = !up ? "down" : role ? ["candidate", "leader"][role - 1] : standing === "voter" ? "follower" : standing;
        const height = !up || role === 2 ? thickness : role === 1 ? Math.ceil(thickness * 0.6) : { voter: Math.min(2, lane / 4), learner: 1 }[standing] ?? 0;
        // Dozens of dark lines would hide the leader among them.
        const colour = up && role ? state : !up || lane < 8 ? "down" : "dim";
        const box = this.fill(period, { top: Math.round(top + (lane - height) / 2), height }, colour);
        this.bars.push({ ...box, top, bottom: top + lane, text: `${nodeName(node)}: ${state}${up ? `, term ${term}` : ""}` });
        if (!up || role === 2) this.label(box, up ? [`leader, term ${term}`, state] : [state], up ? "ground" : "text");
        else if (standing !== "voter") this.label({ ...box, top: top - (height ? 7 : 0), bottom: top + lane - (height ? 7 : 0) }, [state], "dim");
      }
    });
  }

  /** One dot for each request, at the time that it was first sent. @param {Strip} strip @returns {void} */
  drawLatency(strip) {
    const { g, page: { colours } } = this;
    /** @param {Period} request */
    const decadeOf = ({ start, end }) => Math.log10(Math.max(end - start, 1000));
    const low = Math.floor(this.answered.reduce((min, request) => Math.min(min, decadeOf(request)), this.answered.length ? Infinity : 6));
    const high = Math.floor(this.answered.reduce((max, request) => Math.max(max, decadeOf(request)), low)) + 1;
    /** @param {number} decade */
    const y = (decade) => strip.top + strip.height - (strip.height - ROW - 6) * (decade - low) / (high - low);
    // The recovery check adds requests of its own, and does not wait for all answers. Those are grey, and not counted.
    const measured = this.requests.filter(({ start }) => start < this.recoveryStart);
    const unanswered = measured.filter(({ end }) => end === Infinity).length;
    this.title(`latency of ${counted(measured.length, "request")}${unanswered ? `, ${unanswered.toLocaleString("en")} without an answer` : ""}`, strip);
    if (this.answered.length < this.requests.length) this.name("never", strip.top + 6);
    for (let decade = low; decade <= high; decade++) this.gridLine(shortDuration(10 ** decade), y(decade));
    const visible = this.requests.filter(({ start }) => this.isVisible({ start, end: start }));
    const size = visible.length > 3000 ? 1.5 : 3;
    let lastCross = -Infinity;
    for (const request of visible) {
      const x = this.x(request.start);
      const isMeasured = request.start < this.recoveryStart;
      if (request.end < Infinity) {
        g.fillStyle = isMeasured ? colours.accent : colours.dim;
        g.fillRect(x - size / 2, y(decadeOf(request)) - size / 2, size, size);
      } else if (x - lastCross >= 1) {
        g.strokeStyle = isMeasured ? colours.bad : colours.dim;
        g.stroke(new Path2D(`M${x - 3} ${strip.top + 3}l6 6m0-6l-6 6`));
        lastCross = x;
      }
    }
  }

  /** Counts the answers in round intervals. @returns {{interval: number, rates: (Period & {rate: number})[]}} */
  throughputs() {
    const { start, end } = this.period;
    const times = Float64Array.from(this.answered, (request) => request.end).filter((time) => time >= start && time <= end).sort();
    // With too few answers in each interval, a steady load would look like a series of outages.
    const interval = roundInterval((end - start) / Math.max(Math.min(this.width / 5, times.length / 5), 10));
    // An interval that reached into an outage would show answers during it. The trace has times in whole microseconds.
    const outages = this.page.run.head.outages.filter((outage) => outage.end - outage.start >= Math.max(interval, 1e4));
    const cuts = [start, end, this.recoveryStart, ...outages.flatMap((outage) => [outage.start + 1000, outage.end - 1000])];
    const multiples = Array.from({ length: (end - start) / interval + 1 }, (_, position) => (Math.ceil(start / interval) + position) * interval);
    const edges = [...new Set(cuts), ...multiples.filter((time) => cuts.every((cut) => Math.abs(time - cut) >= interval / 2))]
      .filter((time) => time >= start && time <= end).sort((a, b) => a - b);
    let next = 0;
    const rates = edges.slice(1).map((edge, position) => {
      const first = next;
      while (next < times.length && (times[next] < edge || edge === end)) next++;
      // One answer between two outages is not a burst.
      return { start: edges[position], end: edge, rate: (next - first) * 1e9 / Math.max(edge - edges[position], interval / 2) };
    });
    return { interval, rates };
  }

  /** @param {Strip} strip @returns {void} */
  drawThroughput(strip) {
    const { interval, rates } = this.throughputs();
    const peak = Math.max(...rates.map(({ rate }) => rate)) || 1;
    const step = roundNumber(peak / (strip.height > 90 ? 4 : 2));
    const steps = Math.ceil(peak / step);
    /** @param {number} rate */
    const y = (rate) => strip.top + strip.height * (1 - rate / (steps * step));
    this.title(`throughput: answers per second, over intervals of ${shortDuration(interval)}`, strip);
    for (let line = 0; line <= steps; line++) this.gridLine((line * step).toLocaleString("en"), y(line * step));
    const outline = `M${PLOT.left} ${y(0)}${rates.map(({ end, rate }) => `V${y(rate)}H${this.x(end)}`).join("")}`;
    Object.assign(this.g, { fillStyle: this.page.colours.window, strokeStyle: this.page.colours.accent, lineWidth: 1.5 });
    this.g.fill(new Path2D(`${outline}V${y(0)}`));
    this.g.stroke(new Path2D(outline));
    for (const { start, end, rate } of rates) {
      this.bars.push({ left: this.x(start) + 2, right: this.x(end) - 2, top: strip.top, bottom: y(0), text: `${Number(rate.toPrecision(3))} answers per second` });
    }
  }
}
