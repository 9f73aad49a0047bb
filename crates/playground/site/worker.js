// Runs the simulator off the page's thread. Each message is one request, and gets one response.

/**
 * @typedef {object} Exports
 * @property {WebAssembly.Memory} memory
 * @property {(length: number) => number} whitewater_buffer
 * @property {() => number} whitewater_length
 * @property {() => void} whitewater_call
 */

/** @returns {Promise<Exports | Breakdown>} */
async function load() {
  const bytes = await fetch("whitewater.wasm").then((response) => response.ok ? response.arrayBuffer() : undefined).catch(() => undefined);
  if (!bytes) return { kind: "download", detail: "whitewater.wasm" };
  try {
    const { instance } = await WebAssembly.instantiate(bytes);
    return /** @type {Exports} */ (/** @type {unknown} */ (instance.exports));
  } catch (error) {
    return { kind: "start", detail: String(error) };
  }
}

/** A view must be made after each call, because growing the memory detaches earlier ones. @param {Exports} module @param {number} length @returns {Uint8Array} */
function buffer(module, length) {
  const address = module.whitewater_buffer(length) >>> 0;
  return new Uint8Array(module.memory.buffer, address, length);
}

/** @param {Exports} module @returns {string} */
function read(module) {
  return new TextDecoder().decode(buffer(module, module.whitewater_length() >>> 0));
}

/** @param {Exports} module @param {object} request @returns {object} */
function call(module, request) {
  const bytes = new TextEncoder().encode(JSON.stringify(request));
  buffer(module, bytes.length).set(bytes);
  try {
    module.whitewater_call();
  } catch (trap) {
    // A panic leaves its message in the buffer. Running out of memory or stack leaves none.
    const detail = read(module);
    if (!detail) throw trap;
    return { kind: "panic", detail };
  }
  return JSON.parse(read(module));
}

const loading = load();

addEventListener("message", async ({ data }) => {
  const module = await loading;
  try {
    postMessage("kind" in module ? module : call(module, data));
  } catch (error) {
    postMessage({ kind: "trap", detail: String(error) });
  }
});
