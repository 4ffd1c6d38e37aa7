import { type ServiceError, status } from '@grpc/grpc-js'
import {
  AdminClient,
  type StatusResponse,
  StoreClient,
  type TokensResponse,
} from '../../../proto/gen/decree/v1/store.ts'
import { type Access, credentialsFor } from '../../../proto/transport/channel.ts'
import { subjectOfStatus } from '../../admin/fetch-status.ts'
import { copyError } from '../../errors.ts'
import { CHANNEL_OPTIONS } from '../../limits.ts'
import { statusToEnding } from '../../session/grpc.ts'
import { unary } from '../../session/unary.ts'

/** The TLS settings for connections to the cluster. */
export type ClusterTlsOptions = Pick<Access, 'tls' | 'isTlsOptional'>

/**
 * The timeout for calls to the local node, in ms. The node waits up to a second before rejecting an unknown token, in
 * case the token is still being replicated. The timeout must therefore be well over a second.
 */
const CALL_TIMEOUT_MS = 5_000

/**
 * Validates access tokens with the local node. All checks share one connection, so a flood of invalid tokens cannot
 * cause a flood of new connections.
 */
export class Admission {
  readonly #address: string
  readonly #store: StoreClient
  readonly #admin: AdminClient

  constructor(address: string, protection: ClusterTlsOptions) {
    this.#address = address
    const credentials = credentialsFor({ ...protection, token: null })
    this.#store = new StoreClient(address, credentials, CHANNEL_OPTIONS)
    this.#admin = new AdminClient(address, credentials, { channelOverride: this.#store.getChannel() })
  }

  /**
   * Throws `not_allowed` if the token is invalid. Pass an empty string if the client sent no token.
   *
   * The local node cannot check tokens while it is starting or partitioned. In that case, we let the token through and
   * rely on the other nodes to check it.
   */
  async check(token: string): Promise<void> {
    await this.#status(token).catch((error: ServiceError) => {
      if (error.code !== status.UNAVAILABLE) throw statusToEnding(this.#address, error).error
    })
  }

  /** Fetches the node's status. Throws a `DecreeError` if the token is invalid or the node does not respond. */
  status(token: string): Promise<StatusResponse> {
    return this.#status(token).catch((error: ServiceError) => {
      throw statusToEnding(this.#address, error).error
    })
  }

  /** Whether the node is running and has no known leader. */
  isLeaderless(token: string): Promise<boolean> {
    return this.#status(token).then(
      ({ leader }) => leader === '',
      () => false,
    )
  }

  /** Throws a `DecreeError` unless the node confirms that the token has administrator rights. */
  async checkAdministrator(token: string): Promise<void> {
    const waiting = { timeoutMs: CALL_TIMEOUT_MS, token }
    await unary<TokensResponse>((...rest) => this.#admin.listTokens({}, ...rest), waiting).catch(
      (error: ServiceError) => {
        throw copyError(statusToEnding(this.#address, error).error, { subject: subjectOfStatus(error) })
      },
    )
  }

  close(): void {
    this.#store.close()
  }

  #status(token: string): Promise<StatusResponse> {
    const request = { hash: false, load: false }
    return unary((...rest) => this.#store.status(request, ...rest), { timeoutMs: CALL_TIMEOUT_MS, token })
  }
}
