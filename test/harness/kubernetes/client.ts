import type { IncomingMessage } from 'node:http'
import { Agent, request } from 'node:https'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'

/** The fields of a Kubernetes object that the tests use. */
export interface KubeObject {
  readonly metadata: {
    readonly name: string
    readonly resourceVersion: string
    readonly labels?: Readonly<Record<string, string>>
  }
}

export interface KubeList {
  readonly metadata: { readonly resourceVersion: string; readonly continue?: string }
  readonly items: readonly KubeObject[]
}

export interface KubeEvent {
  readonly type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK'
  readonly object: KubeObject
}

/** An error response from the API server. */
export class KubeError extends Error {
  /** An HTTP status. */
  readonly code: number

  constructor(code: number, message: string) {
    super(`${code} ${message}`)
    this.code = code
  }
}

/** Whether the error is a response with this HTTP status. */
export function hasCode(error: unknown, code: number): boolean {
  return error instanceof KubeError && error.code === code
}

/** The request timeout. It exceeds the API server's own timeout, so that the server gets to report the cause. */
const REQUEST_MS_MAX = 70_000

/** A client for one Kubernetes API server. Its methods reject with a `KubeError` or a connection error. */
export class KubeClient {
  readonly #url: string
  readonly #token: string
  readonly #agent: Agent

  constructor(url: string, ca: Buffer, token: string) {
    this.#url = url
    this.#token = token
    this.#agent = new Agent({ ca, keepAlive: true, timeout: 30_000 })
  }

  async text(path: string): Promise<string> {
    return text(await this.#request('GET', path))
  }

  /** Sends a request and returns the parsed response. For `PATCH`, `body` must be a JSON merge patch. */
  async send<T = KubeObject>(method: string, path: string, body?: object): Promise<T> {
    return JSON.parse(await text(await this.#request(method, path, body))) as T
  }

  /** Yields the pages of a consistent list. Each page is requested after the previous one has been consumed. */
  async *pages(path: string, limit = 500): AsyncGenerator<KubeList, void> {
    let next = ''
    do {
      const page = await this.send<KubeList>('GET', `${path}?limit=${limit}&continue=${encodeURIComponent(next)}`)
      yield page
      next = page.metadata.continue ?? ''
    } while (next !== '')
  }

  /** Fetches all pages and combines them into one list, which has the resource version of the first page. */
  async list(path: string): Promise<KubeList> {
    const pages: KubeList[] = []
    for await (const page of this.pages(path)) pages.push(page)
    return {
      metadata: { resourceVersion: pages[0]?.metadata.resourceVersion ?? '' },
      items: pages.flatMap(({ items }) => items),
    }
  }

  /**
   * Yields the events after `version` until the server closes the watch. An `ERROR` event is thrown as a `KubeError`.
   */
  async *watch(path: string, version: string, signal: AbortSignal): AsyncGenerator<KubeEvent, void> {
    const query = `watch=true&allowWatchBookmarks=true&resourceVersion=${version}`
    const response = await this.#request('GET', `${path}?${query}`, undefined, signal)
    try {
      for await (const line of createInterface({ input: response })) {
        const event = JSON.parse(line) as KubeEvent | { type: 'ERROR'; object: { code: number; message: string } }
        if (event.type === 'ERROR') throw new KubeError(event.object.code, event.object.message)
        yield event
      }
    } finally {
      response.destroy()
    }
  }

  /**
   * Returns statistics on the API server's consistent reads. `cached` is the number served from the watch cache.
   * `fallbacks` is the number that went to the store because the cache did not catch up in time.
   */
  async consistentReads(): Promise<{ readonly cached: number; readonly fallbacks: number }> {
    const metrics = await this.text('/metrics')
    const samples = [...metrics.matchAll(/^apiserver_watch_cache_consistent_read_total\{(.*)\} (\S+)$/gm)]
    const total = (labels: RegExp) =>
      samples.reduce((sum, [, all = '', count]) => sum + (labels.test(all) ? Number(count) : 0), 0)
    return { cached: total(/fallback="false".*success="true"/), fallbacks: total(/fallback="true"/) }
  }

  close(): void {
    this.#agent.destroy()
  }

  async #request(method: string, path: string, body?: object, signal?: AbortSignal): Promise<IncomingMessage> {
    const json = body === undefined ? '' : JSON.stringify(body)
    const headers = {
      authorization: `Bearer ${this.#token}`,
      'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
      'content-length': Buffer.byteLength(json),
    }
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const sent = request(this.#url + path, { method, headers, agent: this.#agent, signal }, resolve)
      if (signal === undefined)
        sent.setTimeout(REQUEST_MS_MAX, () => sent.destroy(new Error(`no response to ${method} ${path}`)))
      sent.on('error', reject).end(json)
    })
    const { statusCode = 0 } = response
    if (statusCode >= 300) throw new KubeError(statusCode, `for ${method} ${path}: ${await text(response)}`)
    return response
  }
}
