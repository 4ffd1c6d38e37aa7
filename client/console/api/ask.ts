import type { Problem as Described } from '../../frontends/http/problem.ts'
import { replaceRejectedToken, token } from './token.ts'

export interface FetchApiOptions {
  readonly method?: 'GET' | 'PUT' | 'POST' | 'PATCH' | 'DELETE'
  /**
   * The request body as JSON text. We take text rather than an object, because the body may contain integers too large
   * for a JavaScript number.
   */
  readonly body?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly signal?: AbortSignal
}

/**
 * Requests a path such as `v1/status` from the node. Prompts the user for an access token if the node requires one.
 * Throws a `Problem` on failure.
 */
export async function fetchApi(path: string, options: FetchApiOptions = {}): Promise<Response> {
  for (;;) {
    const secret = token.value
    const response = await send(path, secret, options)
    if (response.ok) return response
    const problem = await parseProblem(response)
    if (problem.status !== 401 || !(await replaceRejectedToken(secret))) throw problem
  }
}

async function send(
  path: string,
  secret: string,
  { method = 'GET', body, headers, signal }: FetchApiOptions,
): Promise<Response> {
  try {
    return await fetch(path, {
      method,
      headers: {
        ...headers,
        ...(body !== undefined && { 'content-type': 'application/json' }),
        ...(secret !== '' && { authorization: `Bearer ${secret}` }),
      },
      ...(body !== undefined && { body }),
      ...(signal !== undefined && { signal }),
    })
  } catch {
    if (signal?.aborted) throw signal.reason
    throw new Problem(UNREACHABLE)
  }
}

export const UNREACHABLE = { code: 'unreachable', detail: 'The node is not responding.' }

/** An error returned by the node, or a failure to reach the node. */
export class Problem extends Error {
  /** The HTTP status, or 0 if there was no response. */
  readonly status: number
  /** An error code from docs/reference/errors.md. It is `unreachable` if there was no response. */
  readonly code: string
  readonly position: Described['position'] | undefined
  /** If a precondition failed, this is the key's current revision (0 if the key does not exist). */
  readonly revision: Described['revision'] | undefined
  /** The key prefixes that the access token may read. Set when a program was denied access. */
  readonly readable: Described['readable'] | undefined
  readonly logs: Described['logs']

  constructor(described: Partial<Described>) {
    super(described.detail ?? 'the node gave no reason')
    this.status = described.status ?? 0
    this.code = described.code ?? 'internal'
    this.position = described.position
    this.revision = described.revision
    this.readable = described.readable
    this.logs = described.logs
  }
}

export function isProblem(error: unknown, code: string): boolean {
  return error instanceof Problem && error.code === code
}

/** Parses an error response. */
async function parseProblem(response: Response): Promise<Problem> {
  const isDescribed = response.headers.get('content-type')?.startsWith('application/problem+json') === true
  const described: Partial<Described> = { ...(isDescribed && (await response.json())), status: response.status }
  // A proxy reports in its own words that it cannot reach the node.
  if (!isDescribed && response.status >= 502) return new Problem(UNREACHABLE)
  const { code, outcome } = described
  const isWithoutResponse = code === 'timeout' || code === 'unreachable'
  if (!isWithoutResponse || !/\/v1\/(kv|run|console)\b/.test(response.url)) return new Problem(described)
  // The node's message refers to servers and HTTP headers. That does not help a console user, so show a simpler
  // message.
  const effect =
    outcome === 'none' ? 'Nothing was changed.' : 'The change may still take effect. You can safely try again.'
  return new Problem({ ...described, detail: `The cluster did not answer in time. ${effect}` })
}
