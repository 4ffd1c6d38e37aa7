/** Counts the line feeds in `text`. */
export function countLines(text: string): number {
  let lines = 0
  for (let at = text.indexOf('\n'); at >= 0; at = text.indexOf('\n', at + 1)) lines += 1
  return lines
}

/** Returns V8's shared copy of a property name. Two such strings are compared by their addresses. */
export function interned(name: string): string {
  return Object.keys({ __proto__: null, [name]: null })[0] ?? name
}
