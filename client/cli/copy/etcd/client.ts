import { Client, status as codes, type ServiceError } from '@grpc/grpc-js'
import { AuthDefinition } from '../../../../proto/gen/etcd.ts'
import { type Failure, retryTemporaryFailures } from '../../../admin/leader-client.ts'
import { DecreeError } from '../../../errors.ts'
import { OWN_CONNECTION_OPTIONS } from '../../../limits.ts'
import { describeConnectError } from '../../../session/connect-errors.ts'
import { unary } from '../../../session/unary.ts'
import type { EtcdUrl } from './url.ts'

const OPTIONS = {
  ...OWN_CONNECTION_OPTIONS,
  // No limit, because a page's size depends on its entries.
  'grpc.max_receive_message_length': -1,
  // Disable pings: etcd closes connections that ping too often, and calls have deadlines anyway.
  'grpc.keepalive_time_ms': -1,
} as const

/** Response timeout per member, in ms. */
const REQUEST_TIMEOUT_MS = 10_000

/** A method, as ts-proto describes it. */
interface Method<Request, Response> {
  readonly name: string
  readonly requestType: { encode(message: Request): { finish(): Uint8Array } }
  readonly responseType: { decode(bytes: Uint8Array): Response }
}

/** Sends requests to an etcd cluster, using one member at a time. */
export class EtcdClient {
  readonly #url: EtcdUrl
  readonly #patienceMs: number
  #client: Client | undefined
  /** Number of members that failed to respond. */
  #failures = 0
  #hasAnswered = false
  /** Empty until authenticated. */
  #token = ''

  /** `patienceMs` is how long to retry a request, once a member has answered an earlier request. */
  constructor(url: EtcdUrl, patienceMs: number) {
    this.#url = url
    this.#patienceMs = patienceMs
  }

  /** Throws a DecreeError. */
  async request<Request, Response>(
    service: { readonly fullName: string },
    method: Method<Request, Response>,
    request: Request,
  ): Promise<Response> {
    const { response } = await retryTemporaryFailures(this.#patienceMs, async () => {
      try {
        if (this.#url.user !== null && this.#token === '') {
          const { methods } = AuthDefinition
          this.#token = (await this.#send(AuthDefinition, methods.authenticate, this.#url.user)).token
        }
        return { response: await this.#send(service, method, request) }
      } catch (error) {
        return this.#failure(error as ServiceError)
      }
    })
    return response
  }

  close(): void {
    this.#client?.close()
    this.#client = undefined
  }

  async #send<Request, Response>(
    { fullName }: { readonly fullName: string },
    { name, requestType, responseType }: Method<Request, Response>,
    request: Request,
  ): Promise<Response> {
    const { addresses, credentials } = this.#url
    this.#client ??= new Client(addresses[this.#failures % addresses.length] ?? '', credentials, OPTIONS)
    const client = this.#client
    const response = await unary<Response | undefined>(
      (metadata, options, done) => {
        if (this.#token !== '') metadata.set('token', this.#token)
        const encode = (message: Request) => Buffer.from(requestType.encode(message).finish())
        const decode = (bytes: Buffer) => responseType.decode(bytes)
        return client.makeUnaryRequest(`/${fullName}/${name}`, encode, decode, request, metadata, options, done)
      },
      { timeoutMs: REQUEST_TIMEOUT_MS },
    )
    this.#hasAnswered = true
    return response as Response
  }

  #failure({ code, details }: ServiceError): Failure {
    const { name, addresses } = this.#url
    const isSilent = code === codes.UNAVAILABLE || code === codes.DEADLINE_EXCEEDED
    if (isSilent) {
      this.#failures += 1
      this.close()
    }
    // Tokens expire after a few minutes.
    const hasNoToken = code === codes.UNAUTHENTICATED
    if (hasNoToken) this.#token = ''
    const mayPass = this.#hasAnswered ? isSilent || hasNoToken : isSilent && this.#failures < addresses.length
    const error = new DecreeError(
      isSilent ? 'unreachable' : 'invalid_argument',
      `${name}: ${explain(code, details, name.startsWith('etcds'))}`,
    )
    return { error, isTemporary: mayPass }
  }
}

function explain(code: codes, details: string, isSecure: boolean): string {
  if (code === codes.DEADLINE_EXCEEDED) return `no answer within ${REQUEST_TIMEOUT_MS} ms`
  if (code === codes.UNIMPLEMENTED) return 'the server at this address is not etcd 3.3 or later'
  if (/compacted/.test(details)) {
    return 'etcd has compacted the revision that was being read. Pause compaction and run the command again'
  }
  if (/alert bad certificate|certificate required/.test(details)) {
    return 'it requires a client certificate: add &cert=FILE&key=FILE'
  }
  return describeConnectError(details, isSecure ? 'etcd with TLS' : 'etcd without TLS')
}
