// The page's handle on the worker. A worker that crashes, hangs or is stopped is replaced at the next request.

const TIMEOUT_SECONDS = 60;
const ADVICE = "Your scenario is kept: under “edit”, you can download it for the whitewater command.";

export class Simulator {
  /** @type {Worker | undefined} */
  #worker;
  /** Ends the request in progress. @type {((message: string) => void) | undefined} */
  #abort;

  /**
   * Sends a request. Only one may be in progress.
   * @template {keyof Tasks} Task
   * @param {Task} task @param {Tasks[Task]["request"]} request
   * @returns {Promise<Tasks[Task]["response"]>}
   */
  async ask(task, request) {
    const worker = this.#worker ??= new Worker("worker.js");
    const timer = setTimeout(() => this.stop(`The simulator took more than ${TIMEOUT_SECONDS} seconds, and was stopped. ${ADVICE}`), TIMEOUT_SECONDS * 1000);
    try {
      return await new Promise((resolve, reject) => {
        this.#abort = (message) => reject(new Error(message));
        worker.onerror = () => this.stop("The simulator could not be started. The playground must be served over HTTP.");
        worker.onmessage = ({ data }) => {
          if ("crash" in data) this.stop(`The simulator crashed: ${data.crash}\n${ADVICE}`);
          else if ("error" in data) reject(new Error(data.error));
          else resolve(data.ok);
        };
        worker.postMessage({ task, ...request });
      });
    } finally {
      clearTimeout(timer);
    }
  }

  /** Ends the request in progress with this error. @param {string} message @returns {void} */
  stop(message) {
    this.#worker?.terminate();
    this.#worker = undefined;
    this.#abort?.(message);
  }
}
