// What the type-checked scripts of the run page use from the others.

interface Box { left: number; right: number; top: number; bottom: number }
interface Band { from: number; to: number; nodes: number[]; groups: number[][] }
interface Arrow { flight: number; x0: number; y0: number; x1: number; y1: number; alpha: number }
interface Segment { from: number; to: number; up: number; role: number; term: number; standing: string }
interface Period { start: number; end: number }
interface Fault extends Period { nodes: number[]; label: string; needs_band: boolean }
interface Series { name: string; values: (number | null)[] }
interface PlotData { times: number[]; lags: Series[]; queues: Series[] }

/** `Run` in model.js. */
interface RunData {
  head: {
    configurations: { text: string; voters: number[]; learners: number[] }[];
    finding: { time: number } | null;
    time_ns: number;
    window?: Period;
    outages: Period[];
    faults: Fault[];
    bands: Band[];
    templates: { message: string }[];
    contested_index: number | null;
    contested_operations: string[];
    operations: Record<string, string>;
  };
  c: Record<string, Float64Array>;
  whats: string[];
  records: number;
  flights: Record<"sent" | "end" | "fate" | "copy" | "late", Float64Array>;
  clients: Clients;
  nodes: { from: number; to: number }[];
  record(place: number): { client: number; serial: number };
  placeOf(moment: number): number;
}

/** `Diagram` in draw.js, while it draws. */
interface Painter {
  g: CanvasRenderingContext2D;
  colours: Record<string, string>;
  spacing: Spacing;
  segments: Segment[][];
  /** The messages that were drawn last. */
  arrows: Arrow[];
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
  xOfTime(time: number): number;
  y(node: number): number;
}

/** `Page` in main.js. */
interface RunPage {
  run: RunData;
  diagram: Painter;
  labels: { all: { kind: string }[] };
  /** Whether the steps that are not listed are dimmed. */
  only: boolean;
  colours: Record<string, string>;
  goToTime(time: number): void;
}

declare function nodeName(node: number): string;
declare function commandName(client: number, serial: number): string;
