// The values that the page exchanges with the module in ../src.

type Action = "crash" | "restart" | "isolate" | "cut" | "write" | "read" | "transfer";

/** A change to the run, after this many trace records. Nodes count from 0. */
interface Edit { after: number; action: Action; node: number; peer: number; lasts_ms: number }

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

interface Failure { seed: number; is_unsafe: boolean }

interface Tasks {
  catalog: { request: object; response: Catalog };
  run: { request: { setup: Setup }; response: Run };
  fuzz: { request: { setup: Setup; first: number; count: number }; response: Failure[] };
  shrink: { request: { setup: Setup }; response: { text: string; from: number; to: number } | null };
}

/** `Page` in the run page's main.js. */
interface RunPage {
  moment: number;
  /** Whether the steps that are not listed are dimmed. */
  only: boolean;
  run: { head: { finding: object | null }; records: number; c: { moment_noted: Float64Array }; momentAfter(place: number): number };
  toggle(name: "lit"): void;
  select(moment: number): void;
}
