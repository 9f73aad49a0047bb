// What can be done to a node or a message at a moment of a run.

const ROLES = ["follower", "candidate", "leader"];
const LEADER = 2;
/** What became of a message, in the order of `Delivery` in the report crate. */
const FATES = ["arrives", "is lost by the network", "is blocked by a partition", "is dropped", "is cut off by a partition in flight",
  "finds its receiver down", "is still in flight when the run ends"];
const [ARRIVES, SEVERED, MISSED] = [0, 4, 5];
const DELAYS_MS = [10, 100, 500];
const COPY_DELAY_MS = 10;

/** @param {number} node @returns {string} */
export function nodeName(node) {
  return `n${node + 1}`;
}

/** A message's kind, term and contents, without its receiver and fate. @param {RunModel} run @param {number} flight @returns {string} */
export function describeMessage(run, flight) {
  return run.words(run.flights.sent[flight]).split(/ {2,}/)[1];
}

/** @param {RunModel} run @param {number} flight @returns {string} */
export function describeLink(run, flight) {
  const sent = run.flights.sent[flight];
  return `from ${nodeName(run.c.node[sent])} to ${nodeName(run.c.peer[sent])}`;
}

/** @param {RunModel} run @param {number} node @param {number} moment @returns {string} */
export function describeNode(run, node, moment) {
  const { up, role, term } = run.frame(node, moment);
  return `${nodeName(node)}: ${up ? `${ROLES[role]} in term ${term}` : "down"}`;
}

/** A sentence about the timeline's actions from a trace record on, if there are any. @param {RunModel} run @param {number} from @returns {string | undefined} */
export function describeLaterActions(run, from) {
  const [next, ...rest] = [...run.whats.keys()].filter((place) => place >= from && run.whats[place] === "act");
  if (next === undefined) return undefined;
  const action = run.words(next).replace(/^action \d+: /, "").split(/ {2,}/)[0];
  return `Still scheduled: ${action} at ${(run.c.time[next] / 1e9).toFixed(3)}s${rest.length ? `, and ${rest.length} more` : ""}.`;
}

/** An action comes after all steps at its time. Returns the last of those. @param {RunModel} run @param {number} moment @returns {number} */
export function lastSimultaneous(run, moment) {
  const times = run.c.moment_time;
  while (times[moment + 1] === times[moment]) moment++;
  return moment;
}

/** Why nothing can be done after a trace record, if that is so. @param {RunModel} run @param {number} place @returns {string | undefined} */
function whyClosed(run, place) {
  // The page has times in whole microseconds.
  if (run.c.time[place] + 1000 > run.head.time_ns) return `The run ends ${run.head.finding ? "at the violation" : "here"}. Choose an earlier step.`;
  if (run.whats.lastIndexOf("settling", place) >= 0) return "Faults have ended, to check that the cluster recovers. Choose an earlier step.";
  return undefined;
}

/** @param {RunModel} run @param {number} node @param {number} moment @returns {boolean} */
function isVoter(run, node, moment) {
  return run.head.configurations[run.frame(node, moment).configuration]?.voters.includes(node) ?? false;
}

/**
 * Whether a node would handle an event at once. It does not while it is paused, or waits for an fsync within a step.
 * @param {RunModel} run @param {number} node @param {number} moment @returns {boolean}
 */
function isReady(run, node, moment) {
  for (let place = run.c.moment_noted[moment] - 1; place >= 0; place--) {
    if (run.c.node[place] !== node) continue;
    const step = run.c.step[place];
    if (run.whats[place] === "paused") return false;
    if (run.whats[place] === "resumed") return true;
    if (run.begin[step] === place) return run.end[step] >= 0 && run.end[step] <= moment;
  }
  return false;
}

/** @param {RunModel} run @param {number} node @param {number} moment @returns {Offer} */
export function nodeOffer(run, node, moment) {
  const [title, after, name] = [describeNode(run, node, moment), run.c.moment_noted[moment], nodeName(node)];
  const closed = whyClosed(run, after - 1);
  if (closed) return { title, note: closed, groups: [] };
  /** @param {NodeAction} action @param {string} label @param {string} done @param {Partial<NodeEdit>} [fields] @returns {Choice} */
  const choice = (action, label, done, fields) => ({ label, done, edit: { after, action, node, peer: node, lasts_ms: 0, ...fields } });
  const frames = run.nodes.map((_, other) => run.frame(other, moment));
  // The simulator asks the leader with the highest term to transfer.
  const leaderTerm = Math.max(...frames.map(({ up, role, term }) => up && role === LEADER ? term : -1));
  const leader = frames.findIndex(({ up, role, term }) => up && role === LEADER && term === leaderTerm);
  const others = [...frames.keys()].filter((other) => other !== node);
  const partitions = run.head.bands.filter(({ from, to }) => from < after && after <= to);
  const reachable = others.filter((other) => !partitions.some((band) => separates(run, band, node, other)));
  /** @param {number} target @returns {boolean} */
  const canLead = (target) => leader >= 0 && isReady(run, leader, moment) && target !== leader && Boolean(frames[target].up) && isVoter(run, target, moment);
  /** @param {number} target @param {string} label @returns {Choice} */
  const transfer = (target, label) => choice("transfer", label, `You asked ${nodeName(leader)} to transfer leadership to ${nodeName(target)}.`, { node: target });
  const isUp = Boolean(frames[node].up);
  const canTimeOut = isUp && frames[node].role !== LEADER && isVoter(run, node, moment) && isReady(run, node, moment);
  /** @type {[boolean, Choice][]} */
  const single = [
    [isUp, choice("crash", "crash", `You crashed ${name}.`)],
    [!isUp, choice("restart", "restart", `You restarted ${name}.`)],
    [canTimeOut, choice("timeout", "force an election timeout", `You forced an election timeout on ${name}.`)],
    [isUp && reachable.length > 0, choice("isolate", "isolate from the others", `You isolated ${name}.`)],
    [partitions.length > 0, choice("heal", "heal the partition", "You healed the partition.")],
    [isUp, choice("write", "send it a write", `You sent ${name} a write.`)],
    [isUp, choice("read", "send it a read", `You sent ${name} a read.`)],
    [canLead(node), transfer(node, "transfer leadership to it")],
  ];
  const cuts = (isUp ? reachable : []).map((peer) => choice("cut", nodeName(peer), `You cut the link between ${name} and ${nodeName(peer)}.`, { peer }));
  const groups = [
    { choices: single.filter(([applies]) => applies).map(([, offered]) => offered) },
    { label: "transfer leadership to", choices: others.filter((other) => node === leader && canLead(other)).map((other) => transfer(other, nodeName(other))) },
    { label: "cut link to", choices: cuts },
  ];
  return { title, note: `At ${(run.c.moment_time[moment] / 1e9).toFixed(6)}s:`, groups };
}

/** Whether a partition blocks both directions between two nodes. @param {RunModel} run @param {Band} band @param {number} a @param {number} b @returns {boolean} */
function separates(run, { from, nodes, groups }, a, b) {
  if (groups.length) return groups.some((group) => group.includes(a) !== group.includes(b));
  return run.words(from).startsWith("isolated:") && (nodes.includes(a) || nodes.includes(b));
}

/** The simulator ignores a second delay of the same message. @param {RunModel} run @param {number} flight @returns {boolean} */
function isAlreadyDelayed(run, flight) {
  const sent = run.flights.sent[flight];
  const kind = describeMessage(run, flight).split(" term ")[0];
  const rule = new RegExp(`: delay ${kind} #(\\d+) ${describeLink(run, flight)} `);
  let matches = 0;
  for (let place = sent; place >= 0; place--) {
    const isSameLink = run.c.node[place] === run.c.node[sent] && run.c.peer[place] === run.c.peer[sent];
    if (isSameLink && run.c.kind[place] === run.c.kind[sent] && run.words(place).startsWith("->")) matches++;
    if (run.whats[place] === "act" && Number(rule.exec(run.words(place))?.[1]) === matches) return true;
  }
  return false;
}

/** @param {RunModel} run @param {number} flight @returns {Offer} */
export function messageOffer(run, flight) {
  const { flights, c } = run;
  const [sent, fate, link] = [flights.sent[flight], flights.fate[flight], describeLink(run, flight)];
  const title = describeMessage(run, flight);
  const closed = flights.copy[flight] ? `A duplicate ${link}. Only the original can be changed.` : whyClosed(run, sent);
  if (closed) return { title, note: closed, groups: [] };
  const latency = (c.time[flights.end[flight]] - c.time[sent]) / 1e6;
  /** @param {"delay" | "duplicate"} action @param {number} later @returns {MessageEdit} */
  const timed = (action, later) => ({ action, sent, takes_ms: Math.round(latency) + later });
  /** @type {Choice[]} */
  const single = fate === ARRIVES ? [{ label: "drop", done: `You dropped the message ${link}.`, edit: { action: "drop", sent } }] : [];
  if (fate === ARRIVES && flights.sent[flight + 1] !== sent) {
    single.push({ label: "duplicate", done: `You duplicated the message ${link}.`, edit: timed("duplicate", COPY_DELAY_MS) });
  }
  // A delay can carry a message past a partition or a restart.
  const canDelay = [ARRIVES, SEVERED, MISSED].includes(fate) && !isAlreadyDelayed(run, flight);
  const delays = (canDelay ? DELAYS_MS : []).map((ms) => ({ label: `${ms} ms`, done: `You delayed the message ${link} by ${ms} ms.`, edit: timed("delay", ms) }));
  const note = `Sent ${link}; it ${FATES[fate]}${fate === ARRIVES ? ` ${latency.toFixed(1)} ms later` : ""}.`;
  return { title, note, groups: [{ choices: single }, { label: "delay by", choices: delays }] };
}
