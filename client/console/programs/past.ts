/** The number of programs that the history keeps. */
export const PROGRAMS_MAX = 100
/**
 * The maximum total length of the history, in characters. Browser storage holds only a few million characters per site.
 */
const LENGTH_MAX = 500_000

/** Adds a program to the front of the history, removing any duplicate. */
export function withProgram(programs: readonly string[], program: string): readonly string[] {
  let length = 0
  return [program, ...programs.filter((each) => each !== program)].slice(0, PROGRAMS_MAX).filter((each) => {
    length += each.length
    return length <= LENGTH_MAX
  })
}

/** Returns the programs that contain all search words, ignoring case. */
export function searchHistory(programs: readonly string[], search: string): readonly string[] {
  const words = search.toLowerCase().split(/\s+/)
  return programs.filter((program) => words.every((word) => program.toLowerCase().includes(word)))
}
