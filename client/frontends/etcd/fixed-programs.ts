/** The text of a program that was declared with `fixed`. The etcd port runs no other programs. */
export type FixedProgram = string & { readonly isFixed: true }

/** The programs that the loaded modules have declared. */
export const FIXED_PROGRAMS: string[] = []

/**
 * Declares a program for the build to parse (see scripts/bundle.mjs), so that no request waits for the parser. Call
 * this function only at the top level of a module.
 */
export function fixed(text: string): FixedProgram {
  FIXED_PROGRAMS.push(text)
  return text as FixedProgram
}
