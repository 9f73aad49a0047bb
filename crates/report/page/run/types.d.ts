// What the type-checked scripts of the run page use from the others.

interface Box { left: number; right: number; top: number; bottom: number }
interface Band { from: number; to: number; nodes: number[]; groups: number[][] }
interface Series { name: string; values: (number | null)[] }
interface PlotData { times: number[]; lags: Series[]; queues: Series[] }

/** `Run` in model.js. */
interface RunData {
  head: {
    configurations: { text: string; voters: number[]; learners: number[] }[];
    finding: object | null;
    contested_operations: string[];
    operations: Record<string, string>;
  };
  c: Record<string, Float64Array>;
  whats: string[];
  records: number;
  nodes: { from: number; to: number }[];
  record(place: number): { client: number; serial: number };
  placeOf(moment: number): number;
}

/** `Diagram` in draw.js, while it draws. */
interface Painter {
  g: CanvasRenderingContext2D;
  colours: Record<string, string>;
  spacing: Spacing;
  width: number;
  height: number;
  /** The height of a lane, and of a leader's line in it. */
  lane: number;
  thickness: number;
  /** The width of the nodes' names at the left edge. */
  gutter: number;
  /** The first and last visible record. */
  low: number;
  high: number;
  x(place: number): number;
  y(node: number): number;
}

declare function nodeName(node: number): string;
declare function commandName(client: number, serial: number): string;
