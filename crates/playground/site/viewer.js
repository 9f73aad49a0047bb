// Shows a run in a frame, as the same page that `whitewater report` writes, in full or reduced to its diagram.

import { downloadError } from "./simulator.js";

const MAX_UNDIMMED_RECORDS = 5000;
/** A lesson shows fewer steps rather than squeeze them closer than this. */
const MIN_STEP_PIXELS = 20;
/** Pixels beside a lesson's steps, for the nodes' names and for the labels of the last step. */
const MARGINS = { left: 60, right: 40 };

const frameStyle = fetch("frame.css").then((response) => response.ok ? response.text() : undefined).catch(() => undefined);

export class Viewer {
  /** Called for each new page. @type {(page: RunPage, frame: Document) => void} */
  onLoad = () => undefined;
  /** Called for each new page, and when its display is changed from outside. @type {(page: RunPage) => void} */
  onChange = () => undefined;
  /** @type {{page: RunPage, frame: Document, markers: Marker[]} | undefined} */
  #shown;
  #container;

  /** @param {HTMLElement} container */
  constructor(container) {
    this.#container = container;
  }

  /** Replaces the page once the new one is drawn. @param {string} html @param {Camera} [camera] @returns {Promise<RunPage>} */
  async show(html, camera) {
    const style = await frameStyle;
    if (style === undefined) throw downloadError("frame.css");
    const embedded = html.replace("<html", `<html class="embedded ${this.#container.className}"`).replace("</style>", () => `${style}</style>`);
    const frame = document.createElement("iframe");
    frame.title = "the run";
    frame.style.visibility = "hidden";
    frame.src = URL.createObjectURL(new Blob([embedded], { type: "text/html" }));
    this.#container.append(frame);
    await new Promise((resolve) => frame.addEventListener("load", resolve, { once: true }));
    URL.revokeObjectURL(frame.src);
    const inner = /** @type {Window & {page: RunPage}} */ (frame.contentWindow);
    const root = inner.document.documentElement;
    if (!root.dataset.ready) await new Promise((resolve) => new MutationObserver(resolve).observe(root, { attributeFilter: ["data-ready"] }));
    if (root.dataset.ready !== "yes") {
      frame.remove();
      throw new Error("The run cannot be drawn. Download the scenario, and use the whitewater command.");
    }
    const { page } = inner;
    // A short run without a failure is shown with all its messages.
    if (!page.run.head.finding && page.only && page.run.records < MAX_UNDIMMED_RECORDS) page.toggle("lit");
    root.style.setProperty("--clients-height", `${page.run.clients.height}px`);
    [...this.#container.children].filter((other) => other !== frame).forEach((old) => old.remove());
    frame.style.visibility = "";
    this.#shown = { page, frame: inner.document, markers: page.labels.all };
    if (camera) this.#aim(page, camera);
    this.onLoad(page, inner.document);
    this.#applyMode();
    return page;
  }

  /** @returns {boolean} */
  get isSimple() {
    return this.#container.classList.contains("simple");
  }

  /** @param {boolean} isSimple whether to hide the page's lists and most of its controls */
  set isSimple(isSimple) {
    this.#container.classList.toggle("simple", isSimple);
    this.#applyMode();
  }

  /** @param {boolean} isGuided whether a lesson moves through the run, so that a simple page needs no player */
  set isGuided(isGuided) {
    for (const root of [this.#container, this.#shown?.frame.documentElement]) root?.classList.toggle("guided", isGuided);
  }

  /** @returns {void} */
  #applyMode() {
    if (!this.#shown) return;
    const { page, frame, markers } = this.#shown;
    frame.documentElement.classList.toggle("simple", this.isSimple);
    if (this.isSimple) page.show("diagram");
    // The numbers refer to a list that is hidden, and a new leader is plain to see.
    page.labels.all = this.isSimple ? markers.filter(({ kind }) => kind === "cut" || kind === "lost") : markers;
    this.onChange(page);
    page.resize();
  }

  /** The part of the run in view, unless the axis depends on the run's outcome and so would not fit a changed run. @returns {Camera | undefined} */
  get camera() {
    const page = this.#shown?.page;
    if (!page || page.axis.mode === "focus") return undefined;
    return { mode: page.axis.mode, only: page.only, folding: page.folding, from: page.view.from, to: page.view.to };
  }

  /** @param {RunPage} page @param {Camera} camera @returns {void} */
  #aim(page, { mode, only, folding, from, to }) {
    if (page.only !== only) page.toggle("lit");
    if (page.folding !== folding) page.toggle("folded");
    page.setAxis(mode);
    page.view.show(from, to);
  }

  /**
   * Selects a moment, and shows the moments around it with nothing dimmed.
   * @param {{from: number, at: number, to: number}} moments @param {boolean} showsHeartbeats @returns {void}
   */
  focusOn(moments, showsHeartbeats) {
    if (!this.#shown) return;
    const { page } = this.#shown;
    this.#aim(page, { mode: "order", only: false, folding: !showsHeartbeats, from: 0, to: 1 });
    const [from, at, to] = [moments.from, moments.at, moments.to].map((moment) => page.axis.ofMoment(moment));
    const room = Math.max(page.view.width - MARGINS.left - MARGINS.right, MIN_STEP_PIXELS);
    const span = Math.min(to - from, room / MIN_STEP_PIXELS);
    const left = Math.min(Math.max(at - span / 2, from), to - span);
    page.view.show(left - MARGINS.left * span / room, left + span + MARGINS.right * span / room);
    page.select(moments.at, false);
    this.onChange(page);
  }

  /** Passes a key that was pressed outside the frame. @param {KeyboardEvent} event @returns {void} */
  press({ key, shiftKey }) {
    this.#shown?.frame.body.dispatchEvent(new KeyboardEvent("keydown", { key, shiftKey, bubbles: true }));
  }

  /** Gives the diagram the keyboard focus. @returns {void} */
  focus() {
    this.#shown?.frame.getElementById("lanes")?.focus({ preventScroll: true });
  }

  /** @returns {RunPage | undefined} */
  get page() {
    return this.#shown?.page;
  }

  /** @returns {number} */
  get moment() {
    return this.page?.moment ?? 0;
  }
}
