import { ACCESS_KEY, type Caller, type Holder, isValid, Tokens, UNRESTRICTED_HOLDER } from '../access/index.ts'
import { type Config, membersAndLearner, type NodeId } from '../core/index.ts'
import { type ReadView, unlessLost } from '../store/index.ts'

/**
 * Decides who may use this node. The decision is based on the decrees that the node has merged, so it may be slightly
 * out of date. The leader checks each program again.
 *
 * Each member with a data directory stores an admin secret there, and sends the secret's hash to the other members. The
 * secret grants full access. This is safe because anyone who can read the directory can already read the data.
 */
export class AccessControl {
  readonly #view: ReadView
  /** The hash of the admin secret in each member's data directory. */
  readonly #localAdmins = new Map<NodeId, string>()
  #tokens: Tokens | null = null
  /** The revision of the entry that `#tokens` was decoded from. Used to detect a stale cache. */
  #revision = 0
  /** Whether access control was enabled when the node began to shut down. Null while the node is running. */
  #wasSecured: boolean | null = null

  /** `localAdmin` is the hash of the admin secret in this node's data directory, if there is one. */
  constructor(view: ReadView, id: NodeId, localAdmin: string | undefined) {
    this.#view = view
    if (localAdmin !== undefined) this.#localAdmins.set(id, localAdmin)
  }

  /**
   * Makes all later access checks use the cached tokens. Call this before closing the store, because requests in
   * progress still need to be checked.
   */
  freeze(): void {
    this.#wasSecured ??= this.#view.features.has('tokens')
  }

  /** Records the hash of a peer's admin secret. Pass an empty string if the peer has no admin secret. */
  recordPeerSecret(node: NodeId, localAdmin: string): void {
    if (localAdmin === '') this.#localAdmins.delete(node)
    else this.#localAdmins.set(node, localAdmin)
  }

  /** Returns the address of the member whose admin secret has this hash, or null if no member matches. */
  localAdmin(hash: string, config: Config | null): string | null {
    if (config === null || hash === '') return null
    return membersAndLearner(config).find(({ id }) => this.#localAdmins.get(id) === hash)?.address ?? null
  }

  /** Authenticates a caller (see `Gatekeeper.authenticate`). `nowMs` is the current time in ms since 1970. */
  authenticate(caller: Caller, config: Config | null, nowMs: number): Holder | null {
    const { tokens } = this
    if (tokens === null) return this.#wasSecured === true ? null : UNRESTRICTED_HOLDER
    const token = tokens.of(caller)
    if (token !== undefined) return isValid(token, () => nowMs) ? token : null
    const address = this.localAdmin(caller.hash, config)
    return address === null ? null : { name: `data directory of ${address}`, isAdmin: true, guard: undefined }
  }

  get tokens(): Tokens | null {
    if (this.#wasSecured !== null) return this.#tokens
    // While the tokens' entry is damaged, only an admin secret is valid. A cached token may have been revoked.
    return unlessLost(
      () => this.#latestTokens(),
      () => new Tokens([]),
    )
  }

  #latestTokens(): Tokens | null {
    if (!this.#view.features.has('tokens')) return null
    const entry = this.#view.get(ACCESS_KEY)
    if (entry === undefined) return null
    if (entry.revision !== this.#revision) {
      this.#tokens = Tokens.decode(entry.value)
      this.#revision = entry.revision
    }
    return this.#tokens
  }
}
