// The plots of a run with `capacity`: one row for each node's lag, and one for each link's queue.
/* exported Plots */

/** @param {number} bytes @returns {string} */
function byteSize(bytes) {
  const power = Math.min(Math.floor(Math.log10(Math.max(bytes, 1)) / 3), 4);
  return Number((bytes / 1000 ** power).toPrecision(3)) + ["B", "KB", "MB", "GB", "TB"][power];
}

class Plots {
  /** @param {PlotData} data @param {HTMLElement} section @param {(time: number) => void} goTo */
  constructor({ times, lags, queues }, section, goTo) {
    this.times = times;
    this.end = times[times.length - 1];
    this.section = section;
    this.goTo = goTo;
    /** Each shows the value of one row at a sample. @type {((sample: number) => void)[]} */
    this.readouts = [];
    section.hidden = false;
    this.addPlot("lag in entries", lags, (count) => count.toLocaleString("en"));
    this.addPlot("queue of each link that had one", queues, byteSize);
  }

  /** @param {string} title @param {Series[]} rows @param {(value: number) => string} format @returns {void} */
  addPlot(title, rows, format) {
    const plot = this.section.appendChild(document.createElement("div"));
    plot.appendChild(document.createElement("h2")).textContent = `${title}, 0 to ${(this.end / 1e9).toFixed(1)}s`;
    const peaks = rows.map(({ values }) => Math.max(...values.map((value) => value ?? 0)));
    // The rows share one scale, so that a healthy node looks flat.
    const top = Math.max(1, ...peaks);
    rows.forEach(({ name, values }, row) => {
      const [label, area, readout] = ["span", "figure", "span"].map((tag) => plot.appendChild(document.createElement(tag)));
      label.textContent = name;
      const steps = values.map((value, sample) => `V${100 - (100 * (value ?? 0)) / top}H${(1000 * this.times[sample]) / this.end}`);
      area.innerHTML = `<svg viewBox="0 0 1000 100" preserveAspectRatio="none" aria-hidden="true"><path d="M0 100${steps.join("")}V100"/></svg>`;
      area.onclick = (event) => this.goTo((this.end * (event.clientX - area.getBoundingClientRect().left)) / area.clientWidth);
      this.readouts.push((sample) => {
        const value = values[sample] ?? null;
        readout.textContent = `${value === null ? "–" : format(value)} (max ${format(peaks[row])})`;
      });
    });
  }

  /** Moves the cursor. @param {number} time @returns {void} */
  show(time) {
    this.section.style.setProperty("--at", `${Math.min(time / this.end, 1) * 100}%`);
    const sample = this.times.findIndex((end) => end >= time);
    this.readouts.forEach((readout) => readout(sample));
  }
}
