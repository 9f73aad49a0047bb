// The values that the page exchanges with the module in ../src.

type NodeAction = "crash" | "restart" | "isolate" | "cut" | "write" | "read" | "transfer" | "timeout" | "heal";

/** An action on a node, after this many trace records. Nodes count from 0. */
interface NodeEdit { after: number; action: NodeAction; node: number; peer: number; lasts_ms: number }

/** A fault for the message whose send record has the index `sent`. `takes_ms` is its new latency, or that of its copy. */
type MessageEdit = { action: "drop"; sent: number } | { action: "delay" | "duplicate"; sent: number; takes_ms: number };

type Edit = NodeEdit | MessageEdit;

/** Everything that determines a run. An empty seed or bug means the scenario's own. */
interface Setup { text: string; seed: string; bug: string; edits: Edit[] }

interface Catalog {
  scenarios: { name: string; text: string }[];
  bugs: { name: string; about: string; campaign: string }[];
}

interface Run {
  /** The page that `whitewater report` writes. */
  page: string;
  /** A scenario that repeats the run. */
  file: string;
  /** The command for that file, which is a capsule if the run fails. */
  command: "run" | "replay";
  name: string;
  digest: string;
  bug: string | null;
  nodes: number;
  is_capsule: boolean;
  has_fixed_seed: boolean;
  /** The number of trace records up to the last change. */
  changed_at: number;
  warnings: string;
}

/** Why the worker cannot continue. `detail` is the name of the file that did not arrive, or else a message. */
interface Breakdown { kind: "download" | "start" | "panic" | "trap"; detail: string }

interface Tasks {
  catalog: { request: object; response: Catalog };
  run: { request: { setup: Setup }; response: Run };
  /** Responds whether the run fails. */
  fuzz: { request: { setup: Setup }; response: boolean };
  shrink: { request: { setup: Setup }; response: { text: string; from: number; to: number } | null };
}

// The values that the page's own scripts share.

/** A run that was shown. `form` is what the controls held; after a search it differs from the setup, which is the capsule. */
interface Shown { setup: Setup; form: Setup; run: Run; moment: number; camera?: Camera; lesson?: LessonPosition }

/** The state of an entry in the browser's history. `fields` is what the controls held last, which may never have run. */
interface Remembered extends Omit<Shown, "run"> { fields: Setup; isExpanded: boolean }

/** The settings of the diagram, and the part of its axis that is in view. */
interface Camera { mode: string; only: boolean; folding: boolean; from: number; to: number }

interface Point { x: number; y: number }

/** A node at a moment, or a message. */
type Target = { node: number; moment: number } | { flight: number };

/** An item of the menu. `done` is the status line once it has been applied. */
interface Choice { label: string; done: string; edit: Edit }

/** The contents of the menu. A group with a label is shown as one row. */
interface Offer { title: string; note: string; groups: { label?: string; choices: Choice[] }[] }

interface LessonPosition { lesson: number; step: number }

/** An event is a part of a trace line, with single spaces, and stands for the first line that contains it. */
interface LessonStep {
  run: { scenario: string; bug?: string };
  text: string;
  /** A task for the reader. Unlike `text`, it stays on the screen when the reader changes the run. */
  exercise?: string;
  /** The event to select, and the first and last one to have in view. */
  at: string;
  from: string;
  to: string;
  /** Events that must have happened by then. */
  after?: string[];
  /** Events that must happen only later. */
  notYet?: string[];
  /** Events that must not occur in the whole run. */
  never?: string[];
  /** Each node's role, term and log at that moment. An entry is its term, with `*` if the node knows it to be committed. */
  nodes: string;
  showsHeartbeats?: boolean;
}

// What the playground uses of the run's page, in crates/report/page/run. A place is the index of a trace record, a moment
// is a position between steps, and a flight is the index of a message.

interface Band { from: number; to: number; nodes: number[]; groups: number[][] }
interface Marker { kind: "told" | "broken" | "leader" | "cut" | "lost" }
interface Arrow { flight: number; x0: number; y0: number; x1: number; y1: number; alpha: number }

/** `Run` in model.js. */
interface RunModel {
  head: { finding: object | null; contested_index?: number; time_ns: number; bands: Band[]; configurations: { voters: number[] }[] };
  c: Record<string, Float64Array>;
  records: number;
  whats: string[];
  folded: Float64Array;
  /** For each step, the place at which it begins and the moment at which it ends, or -1. */
  begin: Int32Array;
  end: Int32Array;
  nodes: object[];
  flights: Record<"sent" | "end" | "fate" | "copy" | "late", Float64Array>;
  clients: { height: number; rows: number; contested: object[] };
  words(place: number): string;
  momentAfter(place: number): number;
  frame(node: number, moment: number): Record<"up" | "role" | "term" | "commit" | "last" | "configuration", number>;
  log(node: number, which: "memory", moment: number, low: number, high: number): ({ term: number } | null)[];
}

/** `Diagram` in draw.js. */
interface RunDiagram {
  g: CanvasRenderingContext2D;
  colours: Record<string, string>;
  spacing: { text(text: string, positions: [number, number][], colour: string, halo: string): boolean };
  width: number;
  height: number;
  lane: number;
  thickness: number;
  gutter: number;
  segments: { up: number; term: number; standing: string }[][];
  /** The messages that were drawn last. */
  arrows: Arrow[];
  /** Called at the end of each drawing, while text can still be added. */
  onDraw?: () => void;
  y(node: number): number;
  nodeAt(y: number): number;
}

/** `Page` in main.js. */
interface RunPage {
  run: RunModel;
  diagram: RunDiagram;
  labels: { all: Marker[] };
  axis: { mode: string; ofMoment(moment: number): number; placeAt(position: number): number };
  view: { from: number; to: number; scale: number; width: number; x(position: number): number; show(from: number, to: number): void };
  moment: number;
  playing: number;
  /** Whether the steps that are not listed are dimmed. */
  only: boolean;
  /** Whether heartbeats are hidden. */
  folding: boolean;
  /** Called for a tap on the diagram. If it returns true, the page ignores the tap. */
  onTap?: (x: number, y: number) => boolean;
  toggle(name: "lit" | "folded"): void;
  select(moment: number, reveal?: boolean): void;
  setAxis(mode: string): void;
  /** The items of the legend, as fixed markup with no text from the run. */
  legend(): string;
  show(view: "overview" | "diagram"): void;
  play(): void;
  resize(): void;
  redraw(): void;
}
