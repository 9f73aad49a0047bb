// Keeps the markers and the text on the diagram apart. Whatever is placed first wins, and text without room is left out.
/* exported Spacing */

const MARKER_HEIGHT = 16;
const TEXT_HEIGHT = 11;
/** How far a marker may move sideways from its step, in the order of preference. */
const MARKER_SHIFTS = [0, 9, -9, 18, -18, 27, -27, 36, -36, 54, -54];

class Spacing {
  /** @param {CanvasRenderingContext2D} g @param {number} width @param {number} height */
  constructor(g, width, height) {
    this.g = g;
    this.width = width;
    this.height = height;
    /** @type {Box[]} */
    this.taken = [];
    /** Text is drawn last, on top of the lines. @type {{text: string, x: number, y: number, colour: string, halo: string}[]} */
    this.texts = [];
  }

  /** Reserves a box if it is free and within the diagram. @param {Box} box @returns {boolean} */
  claim(box) {
    const isInside = box.left >= 0 && box.top >= 0 && box.right <= this.width && box.bottom <= this.height;
    /** @param {Box} other */
    const overlaps = (other) => box.left < other.right && other.left < box.right && box.top < other.bottom && other.top < box.bottom;
    if (!isInside || this.taken.some(overlaps)) return false;
    this.taken.push(box);
    return true;
  }

  /**
   * Finds room for a marker above or below a point of a lane.
   * @param {number} x @param {number} y @param {number} width
   * @param {number} gap the distance from the middle of the lane
   * @returns {Box | undefined}
   */
  marker(x, y, width, gap) {
    for (const shift of MARKER_SHIFTS) {
      for (const top of [y - gap - MARKER_HEIGHT, y + gap]) {
        const box = { left: x + shift - width / 2, right: x + shift + width / 2, top, bottom: top + MARKER_HEIGHT };
        if (this.claim(box)) return box;
      }
    }
    return undefined;
  }

  /**
   * Adds text at the first free position, given as its left edge and its middle.
   * @param {string} text @param {[number, number][]} positions @param {string} colour
   * @param {string} [halo] a colour that hides the lines behind it
   * @returns {boolean}
   */
  text(text, positions, colour, halo = "") {
    const { width } = this.g.measureText(text);
    const free = positions.find(([x, y]) => this.claim({ left: x - 1, right: x + width + 1, top: y - TEXT_HEIGHT / 2, bottom: y + TEXT_HEIGHT / 2 }));
    if (free) this.texts.push({ text, x: free[0], y: free[1], colour, halo });
    return Boolean(free);
  }

  /** @returns {void} */
  drawTexts() {
    const { g } = this;
    g.save();
    g.lineWidth = 3;
    g.lineJoin = "round";
    for (const { text, x, y, colour, halo } of this.texts) {
      g.strokeStyle = halo || "transparent";
      g.fillStyle = colour;
      g.strokeText(text, x, y);
      g.fillText(text, x, y);
    }
    g.restore();
  }
}
