// The panels around the diagram: the causes of a violation or the events, the selected step, the nodes and their logs.
// Text is always inserted as text, so nothing in a run can become markup.

const $ = (id) => document.getElementById(id);

function element(name, text, attributes = {}) {
  const made = document.createElement(name);
  if (text !== undefined) made.textContent = text;
  for (const [key, value] of Object.entries(attributes)) {
    if (value !== undefined && value !== false) made.setAttribute(key, value);
  }
  return made;
}

const stepLink = (step, text) => element("a", text || `step ${grouped(step)}`, { href: `#s=${step}`, class: "step" });

class Panels {
  constructor(run) {
    this.run = run;
    this.fillHead();
    this.fillStory();
  }

  fillHead() {
    const { head } = this.run;
    $("name").textContent = head.name;
    const bug = head.bug ? ` (bug: ${head.bug})` : "";
    $("subject").textContent = $("subject").title = $("about").textContent = head.about;
    const later = this.run.lastStep > head.steps ? `, and ${grouped(this.run.lastStep - head.steps)} more after the violation` : "";
    $("facts").textContent = `${head.system}${bug}, ${head.nodes} nodes, ${head.seed_label}, ${grouped(head.steps)} steps in ${seconds(head.time_ns)}${later}`;
    $("replay").textContent = head.replay;
    const box = $("finding");
    box.hidden = false;
    box.replaceChildren();
    const { finding } = head;
    const notes = (head.notes || []).map((note) => element("p", `note: ${note}`));
    if (!finding) {
      box.append(element("strong", head.standing === "held" ? "✓ no violation" : `✗ ${head.heading}`));
      head.unmet.forEach((text) => box.append(element("p", text)));
      box.classList.add(head.standing);
      box.append(...notes);
      return;
    }
    const title = element("p");
    box.classList.toggle("held", head.standing === "held");
    title.append(element("strong", `${head.standing === "held" ? "✓ as the scenario expects:" : "✗"} ${finding.title}`), " at ", stepLink(finding.step), `, ${seconds(finding.time)}`);
    const facts = element("p");
    box.append(title, facts);
    finding.facts.forEach((fact, i) => facts.append(`${i ? "; " : ""}${fact.text} at `, stepLink(fact.step)));
    const also = element("p", undefined, { class: "early" });
    head.early.forEach((early, i) => {
      const title = early.facts.map((fact) => fact.text).join("; ");
      also.append(i ? "; " : "also: ", element("span", early.title, { title }), " at ", stepLink(early.step));
    });
    box.append(also, ...notes);
  }

  fillStory() {
    const { story, needs, spared } = this.run.head;
    $("why").hidden = !story.length;
    $("why-title").textContent = this.run.events.size ? "faults and elections" : `what led to the ${this.run.head.finding ? "violation" : "failure"}`;
    $("story").replaceChildren(...story.map((line) => {
      const item = element("li", undefined, { "data-moment": line.moment, class: line.broken ? "broken" : undefined });
      // An event between two steps may be shown with the later one, whose number is not that of the line.
      const isStep = line.broken || this.run.c.moment_step[line.moment] === line.step && !EVERYWHERE.has(this.run.whats[line.place]);
      item.append(this.link(line.moment, isStep && line.step ? `step ${grouped(line.step)}` : seconds(line.time)), ` ${line.text}`);
      if (line.section) item.append(element("b", ` ${line.broken ? "breaks " : ""}${line.section}`, { class: "section" }));
      return item;
    }));
    $("needs").hidden = !needs.length;
    $("needs").querySelector("p").textContent = `without any one of them: ${spared}`;
    $("needs").querySelector("ul").replaceChildren(...needs.map(({ text, moment }) => {
      const item = element("li", moment === null ? text : undefined);
      if (moment !== null) item.append(this.link(moment, text));
      return item;
    }));
  }

  // Committed entries that were overwritten after the violation.
  fillAftermath(labels) {
    const lost = labels.filter(({ kind, step }) => kind === "lost" && step > this.run.head.finding.step);
    $("aftermath").hidden = !lost.length;
    $("aftermath").querySelector("ul").replaceChildren(...lost.map(({ step, text }) => {
      const item = element("li");
      item.append(stepLink(step), ` ${text}`);
      return item;
    }));
  }

  // Scrolls the list, and not the page, as little as needed to show a line.
  reveal(item) {
    const list = $("why");
    if (!item) return;
    const top = item.getBoundingClientRect().top - list.getBoundingClientRect().top + list.scrollTop;
    list.scrollTop = Math.min(Math.max(list.scrollTop, top + item.offsetHeight + 4 - list.clientHeight), top - 4);
  }

  // To the step that is over at a moment, or to what was done to the cluster then.
  link(moment, text) {
    const step = this.run.c.moment_step[moment];
    return step ? stepLink(step, text) : element("a", text, { href: `#m=${moment}`, class: "step" });
  }

  show(moment) {
    this.showStep(moment);
    this.showNodes(moment);
    this.showLogs(moment);
    document.querySelectorAll("#story li").forEach((item) => {
      // Without a value it would say that this is not the current one.
      if (Number(item.dataset.moment) === moment) item.setAttribute("aria-current", "step");
      else item.removeAttribute("aria-current");
    });
    this.reveal(document.querySelector("#story li[aria-current]"));
  }

  showStep(moment) {
    const { run } = this;
    const step = run.c.moment_step[moment];
    const who = step ? ` on ${nodeName(run.c.moment_node[moment])}` : "";
    $("step-title").textContent = (step ? `step ${grouped(step)}${who}` : "between steps") + ` at ${seconds(run.c.moment_time[moment])}`;
    const links = $("links");
    links.replaceChildren();
    if (step) this.addLinks(links, step);
    // A step that waits for an fsync has no moment yet. Its records come after those of this step.
    const isOther = (place) => step > 0 && run.c.step[place] !== step && (place < run.begin[step] || !EVERYWHERE.has(run.whats[place]));
    const shown = run.recordsAt(moment).sort((a, b) => isOther(a) - isOther(b));
    const items = shown.slice(0, 60).map((place) => {
      const what = run.whats[place];
      const node = EVERYWHERE.has(what) ? "" : `${nodeName(run.c.node[place])}  `;
      if (isOther(place)) return element("li", `earlier, at ${seconds(run.c.time[place])}: ${node}${run.words(place)}`, { class: "dim" });
      return element("li", node + run.words(place), { class: what });
    });
    if (shown.length > 60) items.push(element("li", `and ${grouped(shown.length - 60)} more`, { class: "dim" }));
    $("happened").replaceChildren(...items, ...this.logLines(moment, step));
  }

  // A step that crashed or panicked has no moment of its own, so its lines name the step.
  logLines(moment, step) {
    return (this.run.head.log || []).filter((line) => line.moment === moment).map((line) => {
      const label = line.step === step ? "log" : `log of step ${grouped(line.step)}`;
      const item = element("li", `${nodeName(line.node)}  ${label}: `, { class: "logged" });
      item.append(element("code", line.text));
      return item;
    });
  }

  addLinks(links, step) {
    const cause = this.run.causeOf(step);
    links.append("cause: ");
    if (cause) links.append(this.named(cause));
    else links.append("none");
    const effects = this.run.caused.get(step) || [];
    links.append("   effects: ");
    effects.slice(0, 12).forEach((effect, i) => links.append(i ? ", " : "", this.named(effect)));
    if (effects.length > 12) links.append(` and ${effects.length - 12} more`);
    if (!effects.length) links.append("none");
  }

  named(step) {
    const begin = this.run.begin[step];
    const node = begin >= 0 ? ` (${nodeName(this.run.c.node[begin])})` : "";
    return stepLink(step, `${grouped(step)}${node}`);
  }

  showNodes(moment) {
    const { run } = this;
    const changes = run.head.configurations.length > 1;
    const rows = [["", "role", "term", "vote", "commit", "applied", "last", ...(changes ? ["configuration"] : [])]];
    const table = $("nodes");
    const head = element("tr");
    rows[0].forEach((title) => head.append(element("th", title, { scope: "col" })));
    const acting = run.c.moment_step[moment] ? run.c.moment_node[moment] : -1;
    const body = run.nodes.map((_, node) => {
      const now = run.frame(node, moment);
      const before = moment ? run.frame(node, moment - 1) : now;
      const row = element("tr", undefined, { "data-node": nodeName(node), class: node === acting ? "acting" : undefined });
      row.append(element("th", nodeName(node), { scope: "row" }));
      const vote = now.vote ? nodeName(now.vote - 1) + (now.up && now.storedTerm !== now.term ? ` (term ${now.storedTerm})` : "") : "–";
      const standing = standingOf(run, node, now.configuration);
      const role = standing === "voter" ? ROLES[now.role] : now.role ? `${ROLES[now.role]}, ${standing}` : standing;
      const cells = [["role", now.up ? role : "down"], ["term", now.up ? `${now.term}` : `${now.storedTerm}`],
        ["vote", vote], ["commit", now.up ? now.commit : "–"], ["applied", now.up ? now.applied : "–"], ["last", now.up ? now.last : "–"]];
      if (changes) cells.push(["configuration", now.up ? run.head.configurations[now.configuration].text.replace("voters {}", "none") : "–"]);
      cells.forEach(([name, text]) => {
        const changed = name in now && now[name] !== before[name];
        row.append(element("td", text, { "data-field": name, title: name === "configuration" && text, class: changed ? "changed" : undefined }));
      });
      return row;
    });
    table.replaceChildren(head, ...body);
  }

  // The part of the logs around the entry that the violation is about, once a log has it. Otherwise the part around
  // the lowest commit index of the members, which is where logs differ.
  window(moment) {
    const frames = this.run.nodes.map((_, node) => this.run.frame(node, moment));
    const ends = this.run.nodes.map((_, node) => Math.max(frames[node].last, this.storedEnd(node, moment)));
    const high = Math.max(1, ...ends);
    const room = Math.max(3, Math.floor(($("log-room").clientWidth - 34) / 42));
    const members = frames.filter((frame, node) => frame.up && standingOf(this.run, node, frame.configuration) !== "non-member");
    const contested = this.run.head.contested_index;
    const start = contested && contested <= high ? contested - (room >> 1) : Math.min(...members.map((frame) => frame.commit), high) - 2;
    const low = Math.max(1, Math.min(high - room + 1, start));
    return { low, high: Math.min(high, low + room - 1) };
  }

  storedEnd(node, moment) {
    const change = this.run.nodes[node].disk[this.run.lastChange(node, "disk", moment)];
    return change ? change.from + change.length - 1 : 0;
  }

  showLogs(moment) {
    const { low, high } = this.window(moment);
    const head = element("tr");
    head.append(element("th", "log", { scope: "col" }));
    for (let index = low; index <= high; index++) head.append(element("th", index, { scope: "col", class: index === this.run.head.contested_index && "contested" }));
    const rows = this.run.nodes.map((_, node) => this.logRow(node, moment, low, high));
    $("logs").replaceChildren(head, ...rows);
  }

  logRow(node, moment, low, high) {
    const { run } = this;
    const now = run.frame(node, moment);
    const disk = run.log(node, "disk", moment, low, high);
    const memory = now.up ? run.log(node, "memory", moment, low, high) : disk;
    const row = element("tr", undefined, { "data-node": nodeName(node), class: now.up ? undefined : "down" });
    row.append(element("th", nodeName(node), { scope: "row" }));
    memory.forEach((entry, i) => {
      const index = low + i;
      const durable = sameEntry(entry, disk[i]);
      row.append(entry ? this.entryCell(entry, index, now, durable) : element("td", "", { class: disk[i] ? "gone" : "none" }));
    });
    return row;
  }

  entryCell(entry, index, now, durable) {
    const committed = now.up && index <= now.commit;
    const applied = now.up && index <= now.applied;
    const covered = index <= now.covered;
    const configuration = entry.configuration ? this.run.head.configurations[entry.configuration - 1].text : "";
    const marks = (configuration ? "⚙" : "") + (committed ? "◆" : "") + (applied ? "●" : "");
    const what = `entry ${index} (term ${entry.term}): ${entry.client ? commandName(entry.client, entry.serial) : configuration || "no command"}`;
    const title = what + (committed ? ", committed" : "") + (applied ? ", applied" : "") + (durable ? "" : ", not durable") + (covered ? ", in a snapshot" : "");
    const cell = element("td", undefined, { title, class: `entry${durable ? "" : " volatile"}${covered ? " covered" : ""}`, "data-term": entry.term, "data-index": index });
    cell.style.setProperty("--hue", `var(${termHue(entry.term)})`);
    cell.append(element("span", entry.term), element("small", marks));
    return cell;
  }
}

const sameEntry = (a, b) => Boolean(a && b && a.term === b.term && a.client === b.client && a.serial === b.serial && a.configuration === b.configuration);
