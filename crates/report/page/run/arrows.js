// The labels of the diagram's arrows.
/* exported labelArrows */

/** With less of the diagram's area than this for each arrow, labels would only add clutter. */
const MIN_PIXELS_PER_LABEL = 3000;
/** A crowded diagram still labels a few messages beyond the paper's two RPCs, such as PreVote. */
const MAX_LABELS_IF_CROWDED = 30;
const BUNDLE_PIXELS = 10;

/**
 * Labels the arrows that are not dimmed, as far as there is room.
 * @param {RunData} run @param {Painter} diagram @returns {boolean} false if there are too many
 */
function labelArrows({ c, head, flights: { sent, end } }, diagram) {
  // Messages that are lost at once are short, and their labels would hide their crosses. One label serves each bundle.
  const arrows = diagram.arrows.filter(({ alpha, flight, x0, y0 }, position, all) => {
    const previous = all[position - 1];
    const isBundled = previous && end[flight] === sent[flight] && previous.y0 === y0 && x0 - previous.x0 < BUNDLE_PIXELS;
    return alpha > 0.5 && !isBundled;
  });
  const hasRoom = arrows.length * MIN_PIXELS_PER_LABEL <= diagram.width * diagram.height;
  /** @param {Arrow} arrow */
  const kindOf = ({ flight }) => c.kind[sent[flight]];
  const extensions = arrows.filter((arrow) => kindOf(arrow) > 3);
  for (const arrow of hasRoom ? new Set([...extensions, ...arrows]) : extensions.slice(0, MAX_LABELS_IF_CROWDED)) {
    const { flight, x0, y0, x1, y1 } = arrow;
    const label = head.templates[c.template[sent[flight]]].message;
    // Requests fan out from one node and replies converge on it, so a label is clearest between the lanes at the other end.
    const isReply = kindOf(arrow) === 1 || kindOf(arrow) === 3;
    const lastGap = Math.min(diagram.lane / Math.abs(y1 - y0), 1);
    const parts = [0.5, 0.3, 0.7].map((part) => isReply ? part * lastGap : 1 - part * lastGap);
    const half = diagram.g.measureText(label).width / 2;
    diagram.spacing.text(label, parts.map((part) => [x0 + (x1 - x0) * part - half, y0 + (y1 - y0) * part]), diagram.colours.dim, diagram.colours.ground);
  }
  return hasRoom;
}
