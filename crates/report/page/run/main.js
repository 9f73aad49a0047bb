// The page as a whole: where one looks, and what keys, buttons, the pointer and the address do about it.

const MARGIN = 1.2;
const LEAST_PIXELS = 9; // for each step in focus when a long run is opened
const STEPS_AROUND_TIME = 25; // on each side of a time that was chosen in the overview

class Page {
  constructor(run) {
    this.run = run;
    this.moment = 0;
    this.playing = 0;
    this.lit = new Set(run.head.lit);
    this.stops = new Set(run.head.story.map(({ moment }) => moment));
    this.only = run.head.story.length > 0;
    this.folding = true;
    $("run").hidden = false;
    $("run").style.setProperty("--nodes", run.head.nodes);
    this.panels = new Panels(run);
    this.colours = {};
    this.readColours();
    this.diagram = new Diagram(run, $("lanes"), this.colours);
    this.map = new Minimap(this.diagram, $("map"));
    this.labels = new Labels(run, $("labels"), (label) => this.choose(label.step, label.moment));
    this.overview = new Overview(this, $("overview"));
    const goTo = (time) => $("run").hidden ? this.goToTime(time) : this.select(this.momentAt(time));
    this.plots = run.head.plots && new Plots(run.head.plots, $("plots"), goTo);
    this.view = new View(1);
    this.buildAxis(this.only ? "focus" : "order");
    this.listen();
    this.panels.fillAftermath(this.labels.all);
    $("legend").innerHTML = this.legend();
    // The table of the nodes must be there before the diagram is measured.
    // Without a violation or a stall there is no step to start at, and a missed bound is about a stretch of time.
    const hasNoCulprit = !run.head.finding && (run.head.standing === "held" || !run.head.stall && run.head.outages.length > 0);
    const opensOverview = location.hash === "#overview" || hasNoCulprit && !document.documentElement.classList.contains("embedded");
    if (location.hash === "#overview" || !this.followAddress()) {
      this.select(this.opening(), false);
      this.show(opensOverview ? "overview" : "diagram");
    }
    new ResizeObserver(() => this.resize()).observe($("stage"));
    fillSigns();
  }

  // Each view has an address, so that a link or the browser's back button leads to it.
  show(name, addsHistory = false) {
    const isOverview = name === "overview";
    if (isOverview && this.playing) this.play();
    $("overview").hidden = !isOverview;
    $("run").hidden = isOverview;
    $("to-overview").ariaPressed = isOverview;
    $("to-diagram").ariaPressed = !isOverview;
    const address = isOverview ? "#overview" : this.address();
    if (location.hash !== address) history[addsHistory && parent === window ? "pushState" : "replaceState"](null, "", address);
    this.overview.draw();
    this.resize();
  }

  address() {
    const step = this.run.c.moment_step[this.moment];
    return step ? `#s=${step}` : `#m=${this.moment}`;
  }

  momentAt(time) {
    return Math.max(lastAtMost(this.run.c.moment_time, time, 0, this.run.count), 0);
  }

  // The steps around an arbitrary time are rarely in focus, so nothing is dimmed or compressed.
  goToTime(time) {
    this.show("diagram", true);
    if (this.only) this.toggle("lit");
    this.buildAxis("order");
    this.select(this.momentAt(time), false);
    const position = this.axis.ofMoment(this.moment);
    this.view.show(position - STEPS_AROUND_TIME, position + STEPS_AROUND_TIME);
  }

  legend() {
    return legendMarkup(this);
  }

  opening() {
    const { finding, story } = this.run.head;
    if (finding) {
      // What is looked for in a crash shows later than the step before it.
      const { moment_time: times } = this.run.c;
      const moment = this.run.momentOf(finding.step);
      const last = lastAtMost(times, finding.time, 0, this.run.count);
      if (times[last] <= times[moment]) return moment;
      const first = times.findIndex((time) => time === times[last]);
      const fault = this.run.c.moment_step.subarray(first, last + 1).lastIndexOf(0);
      return fault < 0 ? last : first + fault;
    }
    if (!story.length) return 0;
    // Of a run without a violation the first act, which may have a note, or else the first event.
    const line = this.run.events.size ? story.find(({ place }) => this.run.whats[place] === "act") || story[0] : story[story.length - 1];
    return line.moment;
  }

  buildAxis(mode) {
    this.axis = new Axis(this.run, mode, this.lit.size ? this.lit : null, this.folding);
    $("axis").value = mode;
  }

  setAxis(mode) {
    this.buildAxis(mode);
    this.fit();
  }

  // A hidden page has no size. It keeps its view, and gets its first one when it is shown.
  resize() {
    const { clientWidth: width, clientHeight: height } = $("stage");
    const wasDrawn = Boolean(this.diagram.g);
    this.hidden = !width || !height;
    if (this.hidden) return;
    this.diagram.resize(width, height);
    this.map.resize(Math.max($("map").clientWidth, 1), Math.max($("map").clientHeight, 1));
    const { from, to } = this.view;
    this.view.width = width;
    this.view.show(from, to);
    if (!wasDrawn) {
      this.fit(this.run.events.size ? width / LEAST_PIXELS : Infinity);
      if (this.run.events.size || this.moment !== this.opening()) this.view.reveal(this.axis.ofMoment(this.moment));
    }
    this.panels.show(this.moment);
    if (this.moment === this.opening()) this.panels.reveal(document.querySelector("#story .broken"));
    this.paint();
  }

  // All that is in focus, or all there is; at most so much of it from its beginning.
  fit(most = Infinity) {
    const marks = this.axis.mode === "time" || !this.only ? [] : [...[...this.lit].map((step) => this.run.begin[step]), ...this.run.events, ...this.run.clients.places].filter((place) => place >= 0);
    const positions = marks.map((place) => this.axis.pos[place]);
    const [low, high] = positions.length ? [Math.min, Math.max].map((pick) => positions.reduce((a, b) => pick(a, b))) : [0, this.axis.length];
    const edge = Math.max((high - low) * 0.05, 0.5 * MARGIN);
    this.view.show(low - edge - (high - low) * 30 / this.view.width, Math.min(high + edge, low + most));
    this.redraw();
  }

  redraw() {
    this.frame = this.frame || requestAnimationFrame(() => this.paint());
  }

  paint() {
    this.frame = 0;
    if (this.hidden) return;
    this.view.clamp(this.axis.length);
    const scene = { axis: this.axis, view: this.view, lit: this.only && this.lit.size ? this.lit : null, folding: this.folding,
      moment: this.moment, story: this.run.head.story, violation: this.run.head.finding ? this.opening() : null };
    this.diagram.draw(scene, this.labels);
    this.map.draw(scene);
  }

  select(moment, reveal = true) {
    this.moment = Math.min(Math.max(moment, 0), this.run.count - 1);
    const step = this.run.c.moment_step[this.moment];
    const address = this.address();
    if (location.hash !== address) history.replaceState(null, "", address);
    $("scrub").value = this.moment;
    $("where").textContent = `${this.stepWords(step)}   ${seconds(this.run.c.moment_time[this.moment])}`;
    this.panels.show(this.moment);
    this.plots?.show(this.run.c.moment_time[this.moment]);
    if (reveal) this.view.reveal(this.axis.ofMoment(this.moment));
    this.redraw();
  }

  // The total includes the steps that are shown after a violation, so that no step on the page exceeds it.
  stepWords(step) {
    const { steps } = this.run.head;
    if (!step) return "between steps";
    const position = `step ${grouped(step)} of ${grouped(this.run.lastStep)}`;
    return step > steps ? `${position}, ${grouped(step - steps)} after the violation` : position;
  }

  choose(step, moment) {
    this.select(moment === undefined ? this.run.momentOf(step) : moment);
  }

  followAddress() {
    if (location.hash === "#overview") this.show("overview");
    const asked = /^#([sm])=(\d+)$/.exec(location.hash);
    if (!asked) return false;
    const number = Number(asked[2]);
    this.select(asked[1] === "s" ? this.run.momentOf(number) : number);
    if ($("run").hidden || !this.diagram.g) this.show("diagram");
    return true;
  }

  // The next moment: any, or one in focus while the rest is faded. Nothing faded is skipped after the violation, or after
  // the last line of the list.
  step(by) {
    const { run } = this;
    let moment = this.moment + by;
    const focusEnd = run.head.finding ? this.opening() : Math.max(...this.stops);
    const dull = (at) => at > 0 && at < run.count - 1 && at !== focusEnd && (this.only && this.axis.mode === "focus" && at < focusEnd
      ? !this.lit.has(run.c.moment_step[at]) && !this.stops.has(at)
      : this.folding && run.c.moment_step[at] > 0 && run.folded[run.begin[run.c.moment_step[at]]] === 1);
    while (dull(moment)) moment += Math.sign(by);
    this.select(moment);
    return moment < run.count - 1;
  }

  stepOnNode(by) {
    const node = this.run.c.moment_node[this.moment];
    let moment = this.moment + by;
    while (moment > 0 && moment < this.run.count - 1 && !(this.run.c.moment_step[moment] && this.run.c.moment_node[moment] === node)) moment += by;
    this.select(moment);
  }

  line(by) {
    const moments = this.run.head.story.map((line) => line.moment);
    const next = by > 0 ? moments.find((moment) => moment > this.moment) : moments.findLast((moment) => moment < this.moment);
    if (next !== undefined) this.select(next);
  }

  cause() {
    const cause = this.run.causeOf(this.run.c.moment_step[this.moment]);
    if (cause) this.choose(cause);
  }

  effect() {
    const effects = this.run.caused.get(this.run.c.moment_step[this.moment]);
    if (effects) this.choose(effects[0]);
  }

  play() {
    if (this.playing) {
      clearInterval(this.playing);
      this.playing = 0;
    } else {
      if (this.moment >= this.run.count - 1) this.select(0);
      const pace = Number($("pace").value);
      const wait = Math.max(900 / pace, 30);
      const steps = Math.max(1, Math.round(pace * wait / 900));
      this.playing = setInterval(() => {
        if (!this.step(steps)) this.play();
      }, wait);
    }
    $("play").textContent = this.playing ? "pause" : "play";
  }

  zoom(factor, x = this.view.width / 2) {
    this.view.zoom(factor, x);
    this.redraw();
  }

  toggle(name) {
    if (name === "lit") this.only = !this.only && this.lit.size > 0;
    if (name === "folded") this.folding = !this.folding;
    $("lit").checked = this.only;
    $("folded").checked = this.folding;
    if (name === "folded" || this.axis.mode === "focus") this.setAxis(this.only || this.axis.mode === "time" ? this.axis.mode : "order");
    this.view.reveal(this.axis.ofMoment(this.moment));
    this.redraw();
  }

  shade() {
    const root = document.documentElement;
    const dark = root.style.colorScheme ? root.style.colorScheme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
    root.style.colorScheme = dark ? "light" : "dark";
    this.readColours();
    this.redraw();
  }

  // Canvas wants colours as they come out, not as the style sheet says them.
  readColours() {
    const probe = element("i");
    document.body.append(probe);
    const names = ["text", "dim", "rule", "ground", "band", "band-1", "band-2", "bad", "accent", "window",
      "outage", "fault", "fault-shade", "recovery", "leader", "candidate", "down", ...range(0, 7)];
    for (const name of names) {
      const property = typeof name === "number" ? termHue(name) : "--" + name;
      probe.style.color = `var(${property})`;
      this.colours[typeof name === "number" ? property : name] = getComputedStyle(probe).color;
    }
    probe.remove();
    this.overview?.draw();
  }

  listen() {
    const { view } = this;
    const click = { first: () => this.select(0), last: () => this.select(this.run.count - 1), back: () => this.step(-1), next: () => this.step(1),
      play: () => this.play(), violation: () => this.select(this.opening()), nearer: () => this.zoom(1.5), farther: () => this.zoom(1 / 1.5),
      fit: () => this.fit(), shade: () => this.shade(), help: () => $("keys").showModal(),
      "to-overview": () => this.show("overview", true), "to-diagram": () => this.show("diagram", true),
      copy: () => navigator.clipboard.writeText(this.run.head.replay).then(() => { $("copy").textContent = "copied"; }) };
    for (const [id, does] of Object.entries(click)) $(id).addEventListener("click", does);
    $("copy").hidden = !navigator.clipboard;
    $("violation").disabled = !this.run.head.finding;
    const focus = $("axis").querySelector("[value=focus]");
    focus.textContent = this.run.events.size ? "faults and elections" : "causes";
    focus.disabled = !this.lit.size;
    $("lit").disabled = !this.lit.size;
    $("lit").checked = this.only;
    $("scrub").max = this.run.count - 1;
    $("scrub").addEventListener("input", () => this.select(Number($("scrub").value)));
    $("axis").addEventListener("change", () => this.setAxis($("axis").value));
    $("pace").addEventListener("change", () => { if (this.playing) { this.play(); this.play(); } });
    for (const id of ["lit", "folded"]) $(id).addEventListener("change", () => this.toggle(id));
    addEventListener("hashchange", () => this.followAddress());
    // A page that was opened from a campaign's page may not navigate, even within itself.
    addEventListener("click", (event) => {
      const link = event.target.closest("a.step");
      if (!link || event.ctrlKey || event.metaKey || event.shiftKey) return;
      event.preventDefault();
      history[parent === window ? "pushState" : "replaceState"](null, "", link.hash);
      this.followAddress();
    });
    addEventListener("keydown", (event) => this.key(event));
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => { this.readColours(); this.redraw(); });
    this.drag($("stage"), (x, by) => { view.from -= by / view.scale; }, (x, y) => {
      if (this.onTap?.(x, y)) return;
      const operation = this.run.clients.at(x, y);
      if (operation) return this.select(this.run.momentAfter(operation.isAnswered ? operation.to : operation.from));
      const step = this.diagram.stepNear(x, y);
      if (step) this.choose(step);
    });
    $("lanes").addEventListener("mousemove", ({ offsetX, offsetY }) => {
      const operation = this.run.clients.at(offsetX, offsetY);
      $("lanes").title = operation ? this.run.clients.describe(operation) : "";
    });
    const jump = (x) => { view.from = x / this.map.width * this.axis.length - view.width / view.scale / 2; };
    this.drag($("map"), jump, jump);
    $("stage").addEventListener("wheel", (event) => this.wheel(event), { passive: false });
  }

  // A pointer that moves pans, one that does not chooses. A second finger zooms.
  drag(on, pan, tap) {
    const down = new Map();
    let moved = 0;
    const x = (event) => event.clientX - on.getBoundingClientRect().left;
    on.addEventListener("pointerdown", (event) => {
      if (event.target.closest("button")) return;
      on.setPointerCapture(event.pointerId);
      down.set(event.pointerId, x(event));
      moved = 0;
    });
    on.addEventListener("pointermove", (event) => {
      const last = down.get(event.pointerId);
      if (last === undefined) return;
      const other = [...down].find(([id]) => id !== event.pointerId);
      const now = x(event);
      moved += Math.abs(now - last);
      if (other) this.view.zoom(Math.max(Math.abs(now - other[1]), 5) / Math.max(Math.abs(last - other[1]), 5), (now + other[1]) / 2);
      else if (moved > 3) pan(now, now - last);
      down.set(event.pointerId, now);
      this.redraw();
    });
    const up = (event) => {
      if (down.delete(event.pointerId) && moved <= 3) tap(x(event), event.clientY - on.getBoundingClientRect().top);
      this.redraw();
    };
    on.addEventListener("pointerup", up);
    on.addEventListener("pointercancel", (event) => down.delete(event.pointerId));
  }

  wheel(event) {
    event.preventDefault();
    if (event.shiftKey || Math.abs(event.deltaX) > Math.abs(event.deltaY)) this.view.from += (event.deltaX || event.deltaY) / this.view.scale;
    else this.view.zoom(Math.exp(-event.deltaY / 400), event.clientX - $("stage").getBoundingClientRect().left);
    this.redraw();
  }

  key(event) {
    if (event.ctrlKey || event.metaKey || event.altKey || $("keys").open || event.target.matches("select, input[type=range]")) return;
    if (event.key === " " && event.target.matches("button, input, summary")) return;
    const far = event.shiftKey ? 20 : 1;
    const keys = { ArrowLeft: () => this.step(-far), ArrowRight: () => this.step(far), ArrowUp: () => this.stepOnNode(-1), ArrowDown: () => this.stepOnNode(1),
      Home: () => this.select(0), End: () => this.select(this.run.count - 1), " ": () => this.play(), "[": () => this.line(-1), "]": () => this.line(1),
      c: () => this.cause(), e: () => this.effect(), v: () => this.select(this.opening()), "+": () => this.zoom(1.5), "=": () => this.zoom(1.5),
      "-": () => this.zoom(1 / 1.5), 0: () => this.fit(), l: () => this.toggle("lit"), h: () => this.toggle("folded"), t: () => this.nextAxis(),
      o: () => this.show($("run").hidden ? "diagram" : "overview", true), d: () => this.shade(), "?": () => $("keys").showModal() };
    if (!keys[event.key] || $("run").hidden && !["o", "d"].includes(event.key)) return;
    event.preventDefault();
    keys[event.key]();
  }

  nextAxis() {
    const modes = this.lit.size ? ["focus", "order", "time"] : ["order", "time"];
    this.setAxis(modes[(modes.indexOf(this.axis.mode) + 1) % modes.length]);
    this.view.reveal(this.axis.ofMoment(this.moment));
  }
}

function fillSigns() {
  const signs = ["line, hollow bar, solid bar: follower, candidate, leader; the colour is the term", "hatched: the node is down",
    "dashed line: a learner; dotted line: not a member, in the node's own configuration; ⚙: a new configuration",
    "numbered circle: a line of the list; a filled one is the step that broke a rule; § and figure numbers are those of the Raft paper",
    "filled arrow: a request; open arrow: the reply; ×: the message was lost, dropped, blocked by a partition, or sent to a crashed node",
    "dotted arrow: a duplicate; dashed arrow: delivered out of order", "short line below a lane: fsync completed; ◆: commitIndex advanced",
    "○: an election timeout; ▴: a client request; ♛: a new leader", "✂: log truncated; †: a crash; ⚠: a disk fault; ≠: a partition, with a colour for each group",
    "▣: a snapshot is written; bar below a lane: a leadership transfer",
    "clients: each operation from its request to its reply, dashed if none came; ✗ and red: those that the violation is about",
    "c2#1: the first request of client session 2, and also the value that it writes; a key that was never written has the value 0",
    "recovery check: it ends the faults, and may crash a minority of the nodes for good",
    "log: each box is an entry with its term; ◆ committed, ● applied, dashed border: not yet durable, stripes: compacted into a snapshot",
    "red: the violation"];
  $("signs").replaceChildren(...signs.map((sign) => element("li", sign)));
}

async function open() {
  try {
    window.page = new Page(new Run(await unpack($("data").textContent)));
    document.documentElement.dataset.ready = "yes";
  } catch (trouble) {
    $("trouble").textContent = `The run cannot be drawn (${trouble.message}). See the text version below.`;
    $("screen").hidden = true;
    $("words").open = true;
    document.documentElement.dataset.ready = "no";
  }
}

open();
