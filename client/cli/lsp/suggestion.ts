import type { Candidate } from '../../../lang/tools/completion.ts'

/** A signature or type in Decree's syntax, and its documentation. */
export interface Description {
  readonly detail: string
  readonly documentation?: string
}

export interface Suggestion extends Partial<Description> {
  readonly label: string
  readonly kind: Candidate['kind'] | 'field' | 'value'
}
