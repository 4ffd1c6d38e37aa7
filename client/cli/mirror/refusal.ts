import { DecreeError } from '../../errors.ts'

/** The mirror cannot tell what is right. It exits without a commit, and a retry would not help. */
export class Refusal extends DecreeError {
  /** `options` are those with which the mirror continues. */
  constructor(problem: string, options?: readonly string[]) {
    const advice = options === undefined ? '' : `. To continue anyway, run the mirror with ${options.join(' ')}`
    super('invalid_argument', `${problem}${advice}`)
  }
}
