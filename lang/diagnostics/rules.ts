/**
 * A warning is a guess: the code may well be correct. Users write these names in comments, so a name must never change.
 * docs/reference/modules.md describes each rule. An error prevents a deployment, so a new rule is a warning for at least
 * one release. `since` is the release that added the rule.
 */
export const RULES = {
  'no-effect': { severity: 'error', since: '0.2.0' },
  'key-text': { severity: 'error', since: '0.2.0' },
  'operator-misuse': { severity: 'error', since: '0.2.0' },
  'duration-unit': { severity: 'error', since: '0.2.0' },
  'lost-change': { severity: 'error', since: '0.2.0' },
  'template-syntax': { severity: 'error', since: '0.2.0' },
  'type-mismatch': { severity: 'error', since: '0.3.0' },
  'unknown-field': { severity: 'error', since: '0.3.0' },
  'never-equal': { severity: 'error', since: '0.3.0' },
  'unused-variable': { severity: 'error', since: '0.3.0' },
  'too-complex': { severity: 'error', since: '0.3.0' },
  'always-null': { severity: 'error', since: '0.4.0' },
  'leaked-field': { severity: 'error', since: '0.4.0' },
  'extra-field': { severity: 'error', since: '0.4.0' },
  'key-collision': { severity: 'error', since: '0.4.0' },
  'key-spelling': { severity: 'error', since: '0.4.0' },
  'key-misuse': { severity: 'error', since: '0.4.0' },
  'argument-order': { severity: 'warning', since: '0.4.0' },
  'wrong-identifier': { severity: 'warning', since: '0.4.0' },
  'partial-key': { severity: 'warning', since: '0.4.0' },
  'similar-field': { severity: 'warning', since: '0.5.0' },
  'reserved-prefix': { severity: 'warning', since: '0.5.0' },
  'text-range': { severity: 'warning', since: '0.5.0' },
  'unknown-rule': { severity: 'warning', since: '0.5.0' },
  'index-bound': { severity: 'warning', since: '0.6.0' },
  'always-unique': { severity: 'warning', since: '0.6.0' },
  'empty-list': { severity: 'warning', since: '0.6.0' },
  'growing-read': { severity: 'warning', since: '0.6.0' },
  'large-limit': { severity: 'warning', since: '0.6.0' },
  'optional-column': { severity: 'warning', since: '0.7.0' },
  'calendar-argument': { severity: 'error', since: '0.8.0' },
  'unused-result': { severity: 'warning', since: '0.9.0' },
  'nothing-to-catch': { severity: 'warning', since: '0.9.0' },
  'unused-change': { severity: 'warning', since: '0.10.0' },
  'time-as-ttl': { severity: 'warning', since: '0.10.0' },
  'early-division': { severity: 'warning', since: '0.10.0' },
} as const

export type Rule = keyof typeof RULES

/** A probable mistake at the token `at`. */
export interface Finding {
  readonly at: number
  readonly rule: Rule
  readonly sentence: string
}
