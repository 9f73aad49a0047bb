// The playground's controls. Text from scenarios, links and files is only ever assigned as text.

import { acceptDrops, loadDraft, readScenario, save, saveDraft } from "./files.js";
import { decode, encode } from "./link.js";
import { MAX_SEEDS, search } from "./search.js";
import { Simulator } from "./simulator.js";
import { Viewer } from "./viewer.js";

const FIRST_SCENARIO = `{
  "version": 1,
  "name": "playground",
  "about": "Five nodes elect a leader, which replicates a write.",
  "nodes": 5,
  "run_for": "3s",
  "settle": false,
  "timeline": [
    { "at": "500ms", "do": { "request": { "node": "leader" } } }
  ]
}
`;
const FIRST_BUG = "forgets-vote";
const [OWN, OPENED] = ["your own", "from a file or link"];

/** @template {HTMLElement} T @param {string} id @param {new () => T} type @returns {T} */
function byId(id, type) {
  const found = document.getElementById(id);
  if (!(found instanceof type)) throw new TypeError(`the page has no #${id}`);
  return found;
}

const [scenario, bug, node, peer, lasts] = ["scenario", "bug", "node", "peer", "lasts"].map((id) => byId(id, HTMLSelectElement));
const [seed, fileInput] = ["seed", "file"].map((id) => byId(id, HTMLInputElement));
const [status, trouble, editor, digest] = ["status", "trouble", "editor", "digest"].map((id) => byId(id, HTMLElement));
const [undo, stop, edit] = ["undo", "stop", "edit"].map((id) => byId(id, HTMLButtonElement));
const text = byId("text", HTMLTextAreaElement);
const progress = byId("progress", HTMLProgressElement);
const controls = byId("controls", HTMLFieldSetElement);

const simulator = new Simulator();
const viewer = new Viewer(byId("viewer", HTMLElement), (page) => acceptDrops(page, (file) => attempt(() => openFile(file))));
/** @type {Catalog} */
let catalog = { scenarios: [], bugs: [] };
/**
 * What was shown, latest last. `form` is what the controls held; after a search it differs from the setup, which is the capsule.
 * @type {{setup: Setup, form: Setup, run: Run, moment: number}[]}
 */
const shown = [];
/** The visitor's actions, of which the first is in progress. @type {(() => Promise<void>)[]} */
const queue = [];

/** Runs an action after the earlier ones. It ends a search that is in progress. @param {() => Promise<void>} action @returns {Promise<void>} */
async function attempt(action) {
  if (queue[0] === findFailure) simulator.stop("Stopped.");
  // An action reads the controls when it runs, so one that is already waiting covers this one.
  if (queue.lastIndexOf(action) > 0 || queue.push(action) > 1) return;
  document.documentElement.dataset.ready = "";
  for (; queue.length; queue.shift()) await perform(queue[0]);
  document.documentElement.dataset.ready = "yes";
}

/** An error leaves the scenario and the run as they were. @param {() => Promise<void>} action @returns {Promise<void>} */
async function perform(action) {
  trouble.hidden = true;
  const slow = setTimeout(() => { stop.hidden = false; }, 300);
  try {
    await action();
  } catch (error) {
    status.textContent = shown.length ? `The run below is still that of ${shown[shown.length - 1].run.name}.` : "";
    report(error instanceof Error ? error.message : String(error));
  }
  clearTimeout(slow);
  stop.hidden = progress.hidden = true;
  controls.disabled = !catalog.scenarios.length;
  undo.ariaDisabled = String(shown.length < 2);
}

/** @param {string} message @returns {void} */
function report(message) {
  trouble.textContent = message;
  trouble.hidden = !message;
}

/** @returns {Setup} */
function readForm() {
  return { text: text.value, seed: seed.value, bug: bug.value, edits: [] };
}

/** @param {Setup} form @returns {void} */
function fillForm(form) {
  [text.value, seed.value, bug.value] = [form.text, form.seed, form.bug];
  if (bug.selectedIndex < 0) bug.value = "";
  noteScenario();
}

/** Shows which scenario the text is. @returns {void} */
function noteScenario() {
  scenario.value = builtIn() ?? (text.value === loadDraft() ? OWN : OPENED);
}

/** The name of the built-in scenario that the editor holds. @returns {string | undefined} */
function builtIn() {
  return catalog.scenarios.find((known) => known.text === text.value)?.name;
}

/** @param {Run} run @returns {Promise<RunPage>} */
async function draw(run) {
  const page = await viewer.show(run.page);
  for (const [select, first] of /** @type {const} */ ([[node, 0], [peer, 1]])) {
    const before = select.selectedIndex < 0 ? first : select.selectedIndex;
    select.replaceChildren(...Array.from({ length: run.nodes }, (_, id) => new Option(`n${id + 1}`)));
    select.selectedIndex = Math.min(before, run.nodes - 1);
  }
  digest.textContent = run.digest;
  // After a search, the controls still hold the scenario that was fuzzed.
  const isOfControls = shown[shown.length - 1].setup.text === text.value;
  bug.disabled = isOfControls && run.is_capsule;
  seed.disabled = isOfControls && run.has_fixed_seed;
  if (bug.disabled) bug.value = "";
  bug.options[0].text = isOfControls && run.bug && !bug.value ? `${run.bug} (from the scenario)` : "none";
  report(run.warnings);
  return page;
}

/** @param {Setup} setup @param {Setup} [form] @param {boolean} [fills] whether the controls get `form` @returns {Promise<{page: RunPage, run: Run}>} */
async function show(setup, form = setup, fills = false) {
  status.textContent = "Running…";
  const run = await simulator.ask("run", { setup });
  const previous = shown.at(-1);
  if (previous) previous.moment = viewer.moment;
  shown.push({ setup, form, run, moment: 0 });
  shown.splice(0, shown.length - 30);
  if (fills) fillForm(form);
  const page = await draw(run);
  // The address would now lead to another run.
  history.replaceState(null, "", location.pathname);
  status.textContent = `Select a step and change the run${run.has_fixed_seed ? "" : ", or choose a bug and press “find a failure”"}.`;
  return { page, run };
}

/** @returns {Promise<void>} */
async function runForm() {
  noteScenario();
  await show(readForm());
}

/** @param {Action} action @returns {Promise<void>} */
async function change(action) {
  const current = shown.at(-1);
  if (!current) return;
  const added = { after: viewer.records, action, node: node.selectedIndex, peer: peer.selectedIndex, lasts_ms: Number(lasts.value) };
  const { page, run } = await show({ ...current.setup, edits: [...current.setup.edits, added] }, current.form);
  page.select(page.run.momentAfter(run.changed_at - 1));
  status.textContent = "The run now continues differently after this step. Step forward or press “play” to watch.";
}

/** @returns {Promise<void>} */
async function goBack() {
  if (shown.length < 2) return;
  const isTyped = shown.pop()?.form.text !== text.value;
  const { form, run, moment } = shown[shown.length - 1];
  // Text that was typed and never ran is not replaced.
  if (!isTyped) fillForm(form);
  (await draw(run)).select(moment);
  status.textContent = "Back at the previous run.";
}

/** @returns {Promise<void>} */
async function findFailure() {
  // The first scenario has no faults, so a search uses the campaign that is meant for the bug.
  if (text.value === FIRST_SCENARIO) {
    bug.value ||= FIRST_BUG;
    chooseScenario(catalog.bugs.find(({ name }) => name === bug.value)?.campaign ?? "");
  }
  const form = readForm();
  const where = `${builtIn() ?? "your scenario"}${form.bug ? ` with the bug ${form.bug}` : ""}`;
  const failure = await search(simulator, form, (seeds, failed, limit) => {
    Object.assign(progress, { hidden: false, max: limit, value: seeds });
    status.textContent = `Fuzzing ${where}: ${seeds} seeds, ${failed} failed`;
  });
  if (!failure) {
    status.textContent = `Seeds 1 to ${MAX_SEEDS} of ${where} passed. The previous run is still shown.`;
    return;
  }
  const setup = { ...form, seed: seed.value = String(failure.seed) };
  progress.removeAttribute("value");
  status.textContent = `Seed ${failure.seed} fails. Shrinking it…`;
  const shrunk = await simulator.ask("shrink", { setup });
  await show(shrunk ? { text: shrunk.text, seed: "", bug: "", edits: [] } : setup, setup);
  const about = catalog.bugs.find(({ name }) => name === form.bug)?.about ?? "";
  status.textContent = `Seed ${failure.seed} of ${where} fails${shrunk && shrunk.to <= shrunk.from ? `; shrunk from ${shrunk.from} steps to ${shrunk.to}` : ""}. ${about}`;
}

/** @param {string} name @returns {void} */
function chooseScenario(name) {
  text.value = catalog.scenarios.find((known) => known.name === name)?.text ?? loadDraft() ?? text.value;
  seed.value = "";
  noteScenario();
}

/** @returns {Promise<void>} */
async function chooseBug() {
  const planted = catalog.bugs.find(({ name }) => name === bug.value);
  // A scripted scenario stays, such as figure 8 with the bug that it is about.
  const isGeneric = text.value === FIRST_SCENARIO || builtIn()?.startsWith("campaign/");
  if (planted && isGeneric) chooseScenario(planted.campaign);
  await runForm();
  if (planted) status.textContent = `${planted.about}${seed.disabled ? "" : " Press “find a failure”."}`;
}

/** The text replaces the visitor's only if it runs. @param {File} file @returns {Promise<void>} */
async function openFile(file) {
  await openSetup({ text: await readScenario(file), seed: "", bug: "", edits: [] }).catch((error) => {
    throw new Error(error.message.replaceAll("--> scenario.json:", () => `--> ${file.name}:`));
  });
}

/** @param {Setup} setup @returns {Promise<RunPage>} */
async function openSetup(setup) {
  const current = shown.at(-1);
  const typed = readForm();
  const { page } = await show(setup, setup, true);
  // Undo brings back what was typed, even if it never ran.
  if (current) current.form = typed;
  return page;
}

/** @returns {Promise<void>} */
async function openLink() {
  const { setup, moment } = await decode(location.hash);
  const address = location.href;
  (await openSetup(setup)).select(moment);
  history.replaceState(null, "", address);
}

/** @returns {Promise<void>} */
async function share() {
  const current = shown.at(-1);
  if (!current) return;
  history.replaceState(null, "", await encode(current.setup, viewer.moment));
  const isCopied = await navigator.clipboard?.writeText(location.href).then(() => true, () => false);
  status.textContent = `The link to this run and step is in the address bar${isCopied ? ", and was copied" : ""}.`;
}

/** @returns {void} */
function download() {
  const run = shown.at(-1)?.run;
  if (run) status.textContent = `Saved. Repeat this run with: whitewater ${run.command} ${save(run.name, run.file)} -v`;
}

/** @returns {Promise<void>} */
async function start() {
  catalog = await simulator.ask("catalog", {});
  catalog.scenarios.unshift({ name: "playground", text: FIRST_SCENARIO });
  scenario.append(...catalog.scenarios.map(({ name }) => new Option(name)), new Option(OWN), Object.assign(new Option(OPENED), { hidden: true }));
  bug.append(...catalog.bugs.map(({ name }) => name).sort().map((name) => new Option(name)));
  fillForm({ text: loadDraft() ?? FIRST_SCENARIO, seed: "", bug: "", edits: [] });
  if (location.hash.length < 2) return runForm();
  await openLink().catch(async (error) => {
    await runForm().catch(() => undefined);
    throw error;
  });
}

/** @param {string} id @param {string} event @param {() => Promise<void>} action @returns {void} */
function on(id, event, action) {
  byId(id, HTMLElement).addEventListener(event, () => attempt(action));
}

node.addEventListener("change", () => {
  if (peer.selectedIndex === node.selectedIndex) peer.selectedIndex = (node.selectedIndex + 1) % node.length;
});
text.addEventListener("input", () => {
  saveDraft(text.value);
  noteScenario();
});
addEventListener("keydown", (event) => {
  const isForRun = ["ArrowLeft", "ArrowRight", "[", "]"].includes(event.key) && !event.altKey && !event.ctrlKey && !event.metaKey;
  if (isForRun && !document.activeElement?.matches("input, select, textarea")) viewer.press(event);
});
scenario.addEventListener("change", () => {
  chooseScenario(scenario.value);
  attempt(runForm);
});
on("bug", "change", chooseBug);
on("seed", "change", runForm);
on("apply", "click", runForm);
on("fuzz", "click", findFailure);
on("undo", "click", goBack);
on("share", "click", share);
on("file", "change", async () => {
  const file = fileInput.files?.[0];
  fileInput.value = "";
  if (file) await openFile(file);
});
for (const button of document.querySelectorAll("button")) {
  const action = /** @type {Action | undefined} */ (button.dataset.action);
  if (action) button.addEventListener("click", () => attempt(() => change(action)));
}
text.addEventListener("keydown", (event) => {
  if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) attempt(runForm);
});
edit.addEventListener("click", () => {
  editor.hidden = !editor.hidden;
  edit.ariaExpanded = String(!editor.hidden);
});
stop.addEventListener("click", () => simulator.stop("Stopped."));
byId("open", HTMLElement).addEventListener("click", () => fileInput.click());
byId("save", HTMLElement).addEventListener("click", () => save("scenario", text.value));
byId("download", HTMLElement).addEventListener("click", download);
acceptDrops(document, (file) => attempt(() => openFile(file)));
addEventListener("hashchange", () => attempt(openLink));
attempt(start);
