// The page's handle on the worker. A worker that crashes, hangs or is stopped is replaced at the next request.

const TIMEOUT_SECONDS = 60;
const ADVICE = "Your scenario is kept: under “edit”, you can download it for the whitewater command.";

/** A panic in the simulated code. The command would report it as a failure of the run, but WebAssembly cannot catch it. */
export class Panic extends Error {}

/** @param {string} file @returns {Error} */
export function downloadError(file) {
  return new Error(`The playground's file ${file} could not be downloaded. Check your connection and any content blocker, and reload the page.`);
}

/** @param {Breakdown} breakdown @returns {Error} */
function toError({ kind, detail }) {
  switch (kind) {
    case "download": return downloadError(detail);
    case "start": return new Error(`The playground's file whitewater.wasm could not be started: ${detail}`);
    case "panic": return new Panic(`This run fails with a panic, which the playground cannot draw. It ${detail}\n${ADVICE}`);
    case "trap": return new Error(`The simulator crashed: ${detail}\n${ADVICE}`);
  }
}

export class Simulator {
  /** @type {Worker | undefined} */
  #worker;
  /** Ends the request in progress. @type {((error: Error) => void) | undefined} */
  #abort;

  /**
   * Sends a request. Only one may be in progress.
   * @template {keyof Tasks} Task
   * @param {Task} task @param {Tasks[Task]["request"]} request
   * @returns {Promise<Tasks[Task]["response"]>}
   */
  async ask(task, request) {
    const worker = this.#worker ??= new Worker("worker.js");
    const timer = setTimeout(() => this.stop(new Error(`The simulator took more than ${TIMEOUT_SECONDS} seconds, and was stopped. ${ADVICE}`)), TIMEOUT_SECONDS * 1000);
    try {
      return await new Promise((resolve, reject) => {
        this.#abort = reject;
        worker.onerror = () => this.stop(downloadError("worker.js"));
        worker.onmessage = ({ data }) => {
          if ("kind" in data) this.stop(toError(data));
          else if ("error" in data) reject(new Error(data.error));
          else resolve(data.ok);
        };
        worker.postMessage({ task, ...request });
      });
    } finally {
      clearTimeout(timer);
    }
  }

  /** Ends the request in progress with this error. @param {Error} [error] @returns {void} */
  stop(error = new Error("Stopped.")) {
    this.#worker?.terminate();
    this.#worker = undefined;
    this.#abort?.(error);
  }
}
