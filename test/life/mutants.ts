import type { Mutant } from '../sim/mutants.ts'

const mutant = (name: string, file: string, from: string, to: string): Mutant => ({
  name,
  changes: [{ file, from, to }],
})

export const MUTANTS: readonly Mutant[] = [mutant('x', 'y', 'z', 'w')]
