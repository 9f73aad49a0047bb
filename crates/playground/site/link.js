// A run and a position in it as the fragment of a link, which browsers do not send to the server.

/** The limit for a scenario from a link or a file. */
export const MAX_BYTES = 1 << 20;

/** @param {Setup} setup @param {number} moment @returns {Promise<string>} */
export async function encode(setup, moment) {
  const packed = new Blob([JSON.stringify(setup)]).stream().pipeThrough(new CompressionStream("gzip"));
  const bytes = new Uint8Array(await new Response(packed).arrayBuffer());
  const base64 = btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
  // The position comes first, so that a link that was cut short fails gzip's checksum.
  return `#v2.${moment}.${base64.replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "")}`;
}

/** @param {string} fragment @returns {Promise<{setup: Setup, moment: number}>} */
export async function decode(fragment) {
  try {
    const [, format, moment, data] = /^#v([12])\.(\d{1,9})\.([\w-]+)$/.exec(fragment) ?? [];
    const bytes = Uint8Array.from(atob(data.replaceAll("-", "+").replaceAll("_", "/")), (char) => char.charCodeAt(0));
    const unpacked = new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip")).pipeThrough(limited());
    const { text, seed, bug, edits } = await new Response(unpacked).json();
    // The simulator checks the contents.
    if ([text, seed, bug].some((value) => typeof value !== "string") || !Array.isArray(edits)) throw new TypeError("not a setup");
    return { setup: { text: format === "1" ? withClientOfFormat1(text) : text, seed, bug, edits }, moment: Number(moment) };
  } catch (cause) {
    throw new Error("This link is damaged or incomplete. Ask for the whole link, or for the downloaded file.", { cause });
  }
}

/**
 * Format 1 implies clients that retry only after a timeout. Stating that in the scenario keeps the run, however it is shared on.
 * @param {string} text @returns {string}
 */
function withClientOfFormat1(text) {
  if (!text.includes("clients")) return text;
  // Only blanks and comments can precede the scenario's opening brace.
  for (const { 0: token, index } of text.matchAll(/\/\/.*|\/\*[^]*?(?:\*\/|$)|\{/g)) {
    if (token === "{") return `${text.slice(0, index + 1)} "client_retries": "on_timeout",${text.slice(index + 1)}`;
  }
  return text;
}

/** @returns {TransformStream<Uint8Array, Uint8Array>} */
function limited() {
  // JSON escapes can double the size of the text.
  let left = 2 * MAX_BYTES;
  return new TransformStream({
    transform(chunk, output) {
      left -= chunk.length;
      if (left < 0) output.error(new RangeError("too large"));
      else output.enqueue(chunk);
    },
  });
}
