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
 *
 * Only the first difference needs an edit, so the function tries each kind of edit there. For a fixed `most`, the time
 * is linear in the length of the names, which come from requests and can be very long.
 */
function editDistance(a: string, b: string, most: number): number {
  if (a === b) return 0
  if (most <= 0 || Math.abs(a.length - b.length) > most) return most + 1
  let same = 0
  while (a.charCodeAt(same) === b.charCodeAt(same)) same++
  const after = (inA: number, inB: number) => 1 + editDistance(a.slice(same + inA), b.slice(same + inB), most - 1)
  const isSwap = a[same] === b[same + 1] && a[same + 1] === b[same]
  return Math.min(after(1, 0), after(0, 1), after(1, 1), isSwap ? after(2, 2) : most + 1)
}

const DISTANCE_MAX = 2
