/** Stands in for `node:crypto`, which the language needs only to run programs. */
export function createHash(): never {
  throw new Error('programs do not run in browsers')
}
