// Shows a run in a frame, as the same page that `whitewater report` writes.

const MAX_UNDIMMED_RECORDS = 5000;

export class Viewer {
  /** @type {RunPage | undefined} */
  #page;
  #container;
  #onLoad;

  /** @param {HTMLElement} container @param {(document: Document) => void} onLoad called for each new page */
  constructor(container, onLoad) {
    this.#container = container;
    this.#onLoad = onLoad;
  }

  /** Replaces the page once the new one is drawn. @param {string} html @returns {Promise<RunPage>} */
  async show(html) {
    const frame = document.createElement("iframe");
    frame.title = "the run";
    frame.style.visibility = "hidden";
    frame.src = URL.createObjectURL(new Blob([html.replace("<html", '<html class="embedded"')], { type: "text/html" }));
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
    // A short run without a failure is shown with all its messages.
    if (!inner.page.run.head.finding && inner.page.only && inner.page.run.records < MAX_UNDIMMED_RECORDS) inner.page.toggle("lit");
    [...this.#container.children].filter((other) => other !== frame).forEach((old) => old.remove());
    frame.style.visibility = "";
    this.#onLoad(inner.document);
    this.#page = inner.page;
    return inner.page;
  }

  /** Passes a key that was pressed outside the frame. @param {KeyboardEvent} event @returns {void} */
  press({ key, shiftKey }) {
    this.#container.querySelector("iframe")?.contentDocument?.body?.dispatchEvent(new KeyboardEvent("keydown", { key, shiftKey, bubbles: true }));
  }

  /** @returns {number} */
  get moment() {
    return this.#page?.moment ?? 0;
  }

  /** The number of trace records up to the selected step. @returns {number} */
  get records() {
    return this.#page?.run.c.moment_noted[this.moment] ?? 0;
  }
}
