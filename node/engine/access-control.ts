import { ACCESS_KEY, ANYBODY, type Caller, type Holder, isValid, Tokens } from '../access/index.ts'
import { audienceOf, type Config, type NodeId } from '../core/index.ts'
import type { ReadView } from '../store/index.ts'

/**
 * Who may use this node. It decides by the decrees that the node has merged, so it may be a moment behind the leader, which
 * decides for each program again.
 *
 * A member with a data directory has a secret in it, and tells the others the hash. Whoever can read the directory may do
 * everything: the data is there anyway.
 */
export class AccessControl {
  readonly #view: ReadView
  /** The hashes of the members' secrets. */
  readonly #localAdmins = new Map<NodeId, string>()
  #tokens: Tokens | null = null
  /** The revision of the entry from which the tokens were read. */
  #revision = 0
  /** Whether tokens were needed at the end; null: the node runs. */
  #wasSecured: boolean | null = null

  /** `localAdmin`: the hash of the own secret; undefined: there is none. */
  constructor(view: ReadView, id: NodeId, localAdmin: string | undefined) {
    this.#view = view
    if (localAdmin !== undefined) this.#localAdmins.set(id, localAdmin)
  }

  /** The node ends, and the view cannot be read any more. Calls that are still there go on as before. */
  end(): void {
    this.#wasSecured ??= this.#view.isSecured
  }

  /** Another node has told the hash of its secret; empty: it has none. */
  heard(node: NodeId, localAdmin: string): void {
    if (localAdmin === '') this.#localAdmins.delete(node)
    else this.#localAdmins.set(node, localAdmin)
  }

  /** The address of the member whose secret has this hash; null: there is none. */
  localAdmin(hash: string, config: Config | null): string | null {
    if (config === null || hash === '') return null
    return audienceOf(config).find(({ id }) => this.#localAdmins.get(id) === hash)?.address ?? null
  }

  /** See `Gatekeeper`. `nowMs`: ms since 1970. */
  holderOf(caller: Caller, config: Config | null, nowMs: number): Holder | null {
    const tokens = this.#wasSecured === null ? this.#latestTokens() : this.#tokens
    if (tokens === null) return this.#wasSecured === true ? null : ANYBODY
    const token = tokens.of(caller)
    if (token !== undefined) return isValid(token, () => nowMs) ? token : null
    const address = this.localAdmin(caller.hash, config)
    return address === null ? null : { name: `data directory of ${address}`, isAdmin: true, guard: undefined }
  }

  #latestTokens(): Tokens | null {
    if (!this.#view.isSecured) return null
    const entry = this.#view.get(ACCESS_KEY)
    if (entry === undefined) return null
    if (entry.revision !== this.#revision) {
      this.#tokens = Tokens.decode(entry.value)
      this.#revision = entry.revision
    }
    return this.#tokens
  }
}
