// Makes the nodes and messages in a run's diagram targets for the pointer and the keyboard.

import { lastSimultaneous } from "./actions.js";

/** How far from a line, in pixels, a pointer still hits it. */
const REACH = { mouse: 9, touch: 18 };

export class Overlay {
  /** @type {Target | undefined} */
  #hovered;
  /** @type {Target | undefined} */
  #chosen;
  /** What the pointer was released on. @type {Target | undefined} */
  #tapped;
  #reach = REACH.mouse;
  #frame;
  #stage;

  /**
   * @param {RunPage} page @param {Document} frame
   * @param {(target: Target | undefined, point: Point) => void} onChoose gets no target if the visitor has yet to pick one
   */
  constructor(page, frame, onChoose) {
    const [stage, canvas, cluster] = ["stage", "lanes", "cluster"].map((id) => /** @type {HTMLElement} */ (frame.getElementById(id)));
    this.page = page;
    this.#frame = frame;
    this.#stage = stage;
    page.diagram.onDraw = () => this.#draw();
    page.onTap = (x, y) => Boolean(this.#tapped = this.#targetAt(x, y));
    canvas.ariaLabel = "Space-time diagram of the run. The arrow keys select a step, and Enter lists its nodes and messages.";
    stage.addEventListener("pointerdown", ({ pointerType }) => {
      this.#tapped = undefined;
      this.#reach = pointerType === "mouse" ? REACH.mouse : REACH.touch;
    });
    // A menu that opened on release would receive the click that follows a touch.
    stage.addEventListener("click", (event) => {
      if (this.#tapped) onChoose(this.#tapped, this.#toWindow(event.clientX, event.clientY));
    });
    stage.addEventListener("pointermove", (event) => {
      const { left, top } = stage.getBoundingClientRect();
      this.#hover(event.buttons || event.target !== canvas ? undefined : this.#targetAt(event.clientX - left, event.clientY - top));
    });
    stage.addEventListener("pointerleave", () => this.#hover(undefined));
    cluster.addEventListener("click", (event) => {
      const name = /** @type {HTMLElement} */ (event.target).closest("[data-node]")?.getAttribute("data-node");
      if (name) onChoose({ node: Number(name.slice(1)) - 1, moment: page.moment }, this.#toWindow(event.clientX, event.clientY));
    });
    canvas.addEventListener("keydown", (event) => {
      if (event.key !== "Enter") return;
      // Otherwise the same key press would activate the menu's first item.
      event.preventDefault();
      const { left, top } = stage.getBoundingClientRect();
      onChoose(undefined, this.#toWindow(left + page.view.x(page.axis.ofMoment(page.moment)), top + 24));
    });
  }

  /** Highlights a target, and selects the step after which an action on it would happen. @param {Target | undefined} target @returns {void} */
  choose(target) {
    const { page } = this;
    this.#chosen = target;
    if (page.playing) page.play();
    if (target) page.select("node" in target ? lastSimultaneous(page.run, target.moment) : page.run.momentAfter(page.run.flights.sent[target.flight]), false);
    page.redraw();
  }

  /** @param {number} x @param {number} y @returns {Point} */
  #toWindow(x, y) {
    const { left = 0, top = 0 } = this.#frame.defaultView?.frameElement?.getBoundingClientRect() ?? {};
    return { x: left + x, y: top + y };
  }

  /** @param {Target | undefined} target @returns {void} */
  #hover(target) {
    if (JSON.stringify(target) === JSON.stringify(this.#hovered)) return;
    this.#hovered = target;
    this.#stage.classList.toggle("has-target", Boolean(target));
    this.page.redraw();
  }

  /** The nearest lane or arrow within reach. @param {number} x @param {number} y @returns {Target | undefined} */
  #targetAt(x, y) {
    const { diagram, axis, view, run, moment } = this.page;
    const node = diagram.nodeAt(y);
    let nearest = Math.abs(y - diagram.y(node));
    // A node's name stands for the node at the selected step.
    if (x < diagram.gutter) return nearest <= 2 * this.#reach ? { node, moment } : undefined;
    const place = axis.placeAt(view.from + (x + 4) / view.scale);
    /** @type {Target} */
    let target = { node, moment: Math.max(run.momentAfter(place + 1) - 1, 0) };
    // Arrows end on lanes and cross them, and there the lane wins.
    nearest -= 3;
    for (const arrow of diagram.arrows) {
      const distance = distanceTo(arrow, x, y);
      if (distance < nearest) [nearest, target] = [distance, { flight: arrow.flight }];
    }
    return nearest <= this.#reach ? target : undefined;
  }

  /** @returns {void} */
  #draw() {
    const target = this.#chosen ?? this.#hovered;
    if (target) this.#highlight(target);
  }

  /** @param {Target} target @returns {void} */
  #highlight(target) {
    const { g, colours, arrows, width, thickness } = this.page.diagram;
    const y = "node" in target ? this.page.diagram.y(target.node) : 0;
    const line = "node" in target ? { x0: 0, y0: y, x1: width, y1: y } : arrows.find(({ flight }) => flight === target.flight);
    if (!line) return;
    g.save();
    Object.assign(g, { strokeStyle: colours.accent, globalAlpha: 0.25, lineCap: "round", lineWidth: "node" in target ? thickness + 8 : 9 });
    g.beginPath();
    g.moveTo(line.x0, line.y0);
    g.lineTo(line.x1, line.y1);
    g.stroke();
    g.restore();
  }
}

/** @param {Arrow} arrow @param {number} x @param {number} y @returns {number} */
function distanceTo({ x0, y0, x1, y1 }, x, y) {
  const [dx, dy] = [x1 - x0, y1 - y0];
  const along = Math.min(Math.max(((x - x0) * dx + (y - y0) * dy) / (dx * dx + dy * dy), 0), 1);
  return Math.hypot(x - x0 - along * dx, y - y0 - along * dy);
}
