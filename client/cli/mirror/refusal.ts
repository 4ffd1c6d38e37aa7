import { DecreeError } from '../../errors.ts'

/** Each is the end of an option that begins with `--accept-`. */
export const ACCEPTANCES = ['layout', 'changes', 'loss', 'database'] as const
export type Acceptance = (typeof ACCEPTANCES)[number]

/** Something about an archive that the mirror passes only if the user accepts it. */
export interface Fault {
  readonly acceptance: Acceptance
  readonly text: string
}

/** The mirror cannot decide what is right. It exits without a commit, and a retry would not help. */
export class Refusal extends DecreeError {
  constructor(message: string) {
    super('invalid_argument', message)
  }
}

/** `mode` is the option that makes the mirror exit after its run. */
export function adviseOptions(mode: '--once' | '--reload', acceptances: readonly Acceptance[]): string {
  const options = [mode, ...new Set(acceptances.map((each) => `--accept-${each}`))].join(' ')
  return `Repair the archive if you can; see "When the mirror stops" in docs/archive.md. To continue anyway, keep any --archive options, and run the mirror with ${options}`
}
