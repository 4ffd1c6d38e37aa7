import { abbreviate } from './abbreviate.ts'

/** Returns a "; did you mean …?" suffix for an unknown-name error, or an empty string if no known name is similar. */
export function suggestion(name: string, known: Iterable<string>, editsMax = DISTANCE_MAX): string {
  const nearest = nearestName(name, known, editsMax)
  return nearest === undefined ? '' : `; did you mean ${abbreviate(nearest)}?`
}

/**
 * Returns the known name that is closest in spelling to `name`, ignoring case, or undefined if none is close enough.
 */
export function nearestName(name: string, known: Iterable<string>, editsMax = DISTANCE_MAX): string | undefined {
  const word = name.toLowerCase()
  let nearest: string | undefined
  // Allow fewer edits for short names. Otherwise two edits would make `xy` a suggestion for `ab`.
  let least = Math.min(editsMax, name.length - 1) + 1
  for (const candidate of known) {
    const distance = editDistance(word, candidate.toLowerCase(), least - 1)
    if (distance >= least) continue
    nearest = candidate
    least = distance
  }
  return nearest
}

/**
 * Returns the minimum number of edits that turn `a` into `b`. An edit inserts, deletes or replaces a character, or
 * swaps two adjacent characters. If more than `most` edits are needed, returns some number greater than `most`.
 */
function editDistance(a: string, b: string, most: number): number {
  if (Math.abs(a.length - b.length) > most) return most + 1
  let [older, last]: [number[], number[]] = [[], Array.from({ length: b.length + 1 }, (_, index) => index)]
  for (let row = 1; row <= a.length; row++) {
    const next = [row]
    for (let column = 1; column <= b.length; column++) {
      const isSame = a[row - 1] === b[column - 1]
      let least = Math.min(at(last, column) + 1, at(next, column - 1) + 1, at(last, column - 1) + (isSame ? 0 : 1))
      const isSwap = row > 1 && column > 1 && a[row - 1] === b[column - 2] && a[row - 2] === b[column - 1]
      if (isSwap) least = Math.min(least, at(older, column - 2) + 1)
      next.push(least)
    }
    if (Math.min(...next) > most) return most + 1
    older = last
    last = next
  }
  return at(last, b.length)
}

function at(row: readonly number[], column: number): number {
  return row[column] ?? Number.POSITIVE_INFINITY
}

const DISTANCE_MAX = 2
