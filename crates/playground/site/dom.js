// Finds and creates elements. Text from scenarios, links and files is only ever assigned as text.

/** @template {HTMLElement} T @param {string} id @param {new () => T} type @returns {T} */
export function byId(id, type) {
  const found = document.getElementById(id);
  if (!(found instanceof type)) throw new TypeError(`the page has no #${id}`);
  return found;
}

/** @param {string} label @param {(event: MouseEvent) => void} onClick @returns {HTMLButtonElement} */
export function button(label, onClick) {
  const made = Object.assign(document.createElement("button"), { textContent: label });
  made.addEventListener("click", onClick);
  return made;
}
