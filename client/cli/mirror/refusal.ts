import { DecreeError } from '../../errors.ts'

/** The option that accepts each fault of an archive, or its key's new layout. */
export const REMEDIES = {
  changed: '--accept-changes',
  rewound: '--keep-archive',
  lost: '--accept-loss',
  layout: '--accept-layout',
} as const

export type Acceptance = keyof typeof REMEDIES

export const ruleOptions = (key: string): string => `--archive ${key} --by FIELD --older-than TIME`

export function adviseOptions(options: readonly string[]): string {
  const once = options.includes('--reload') || options.includes('--rebuild') ? [] : ['--once']
  return `To continue anyway, run the mirror with ${[...once, ...new Set(options)].join(' ')}`
}

/** The mirror cannot tell what is right. It exits without a commit, and a retry would not help. */
export class Refusal extends DecreeError {
  readonly problem: string
  /** The options with which the mirror continues, if there are any. */
  readonly options: readonly string[]

  constructor(problem: string, options: readonly string[] = []) {
    super('invalid_argument', options.length === 0 ? problem : `${problem}. ${adviseOptions(options)}`)
    this.problem = problem
    this.options = options
  }
}
