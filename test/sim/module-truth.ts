import { ACCESS_KEY, type Token, Tokens } from '../../node/access/index.ts'
import { decodeModule, FULL_MODULE_PREFIX } from '../../node/codec/modules.ts'
import type { Patch } from '../../node/store/index.ts'
import { MODULE_MARKER } from '../../proto/wire/features.ts'
import { Failure } from './failure.ts'
import { FailureCounts } from './failure-counts.ts'

/**
 * The key prefix for call records. In the simulation, every stored program that modifies data also records its call
 * under `call/<call id>`. The value is `<module version> <token hash>`.
 */
export const CALL_PREFIX = 'call/'

/** The version in deployments that arrive after a rollback. It must never be deployed. */
export const LATE_VERSION = 'late'

/**
 * The module version and access tokens in effect from `revision` until the next change. The tokens determine who may
 * call the module, and the version determines which code runs.
 */
export interface Rules {
  readonly revision: number
  /** The deployed version of the module `app`; null if there is none. */
  readonly version: string | null
  readonly tokens: readonly Token[]
}

const INITIAL_RULES: Rules = { revision: 0, version: null, tokens: [] }

/** Whether this version of the module has a named type. */
export function isTyped(version: string | null): boolean {
  return version?.endsWith('typed') === true
}

export function mayCall({ tokens }: Rules, hash: string): boolean {
  return tokens.some((token) => token.hash === hash && token.call?.some((grant) => grant.startsWith('app.')))
}

/**
 * Validates calls to stored programs by inspecting the chosen decrees. Each call must commit at most once, using the
 * module version and permissions that were in effect at the time.
 */
export class ModuleTruth {
  readonly failureCounts = new FailureCounts()
  readonly #history = [INITIAL_RULES]
  readonly #written = new Set<string>()

  get current(): Rules {
    return this.#history.at(-1) ?? INITIAL_RULES
  }

  /** If the current version was replaced and later deployed again, the rules of its first deployment. */
  get restored(): Rules | undefined {
    const first = this.#history.find(({ version }) => version === this.current.version)
    return first && this.since(first).some(({ version }) => version !== first.version) ? first : undefined
  }

  /** Returns the given `Rules` and all later ones, oldest first. */
  since({ revision }: Rules): readonly Rules[] {
    return this.#history.filter((rules) => rules.revision >= revision)
  }

  hasWritten(id: string): boolean {
    return this.#written.has(CALL_PREFIX + id)
  }

  /**
   * Processes the next chosen decree. Records any deployments and token changes, and validates any calls to stored
   * programs.
   */
  add(slot: number, { entries }: Patch): void {
    for (const [key, { revision, version, value }] of [...entries].sort(([, a], [, b]) => a.revision - b.revision)) {
      if (key === ACCESS_KEY) this.#history.push({ ...this.current, revision, tokens: Tokens.decode(value).all })
      if (key === `${FULL_MODULE_PREFIX}app`) {
        const deployed = value === null ? null : decodeModule(value).description
        if (deployed === LATE_VERSION) throw new Failure('modules', `slot ${slot} undoes a rollback`)
        if (deployed !== null && !entries.has(MODULE_MARKER))
          throw new Failure('modules', `slot ${slot} stores a module without the marker`)
        this.#history.push({ ...this.current, revision, version: deployed })
      }
      if (!key.startsWith(CALL_PREFIX)) continue
      if (version > 0) throw new Failure('modules', `slot ${slot} executes ${key} again`)
      const [ran = '', hash = ''] = String(value).split(' ')
      this.checkRun(revision, ran, hash)
      this.#written.add(key)
    }
  }

  /**
   * Checks a call that ran at `revision`. The caller's token, identified by `hash`, must have permitted the call, and
   * `version` must have been the deployed version at the time.
   */
  checkRun(revision: number, version: string, hash: string): void {
    const rules = this.#history.findLast((each) => each.revision <= revision) ?? INITIAL_RULES
    if (!mayCall(rules, hash)) throw new Failure('modules', `a call ran without a grant at revision ${revision}`)
    if (rules.version === version) return
    throw new Failure('modules', `a call ran version ${version} instead of ${rules.version} at revision ${revision}`)
  }
}
