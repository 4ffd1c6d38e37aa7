import { randomUUID } from 'node:crypto'
import { textOf } from '../callers/documents.ts'
import { type Answer, type Driver, type DriverOptions, FailedCall } from '../callers/driver.ts'
import { HttpLine } from './http-line.ts'

/** The response to a single-key request. */
interface Entry {
  readonly revision: number
  readonly value?: string
  readonly code?: string
  readonly outcome?: 'none' | 'unknown'
}

/**
 * Reads and writes single keys over HTTP on one node, with one connection per caller. If `isIdempotent` is set, each
 * write has a new `Idempotency-Key`.
 */
export async function openHttpKeys(
  { addresses: [address = ''], keys }: DriverOptions,
  isIdempotent = false,
): Promise<Driver> {
  const idle: HttpLine[] = []
  const freeLine = (): HttpLine => {
    for (let line = idle.pop(); line !== undefined; line = idle.pop()) if (line.isOpen) return line
    return new HttpLine(address)
  }
  const ask = async (method: string, key: number, sent?: string): Promise<Entry> => {
    const line = freeLine()
    const headers = isIdempotent && method === 'PUT' ? `Idempotency-Key: ${randomUUID()}\r\n` : ''
    const { status, body } = await line.request(method, `/v1/kv/${encodeURIComponent(keys.nameOf(key))}`, sent, headers)
    idle.push(line)
    const entry = JSON.parse(body) as Entry
    if (status >= 300) throw new FailedCall(String(entry.code), entry.outcome === 'unknown', body)
    return entry
  }
  const put = async (key: number, value: string): Promise<Answer> => {
    const { revision } = await ask('PUT', key, JSON.stringify(value))
    return { revision }
  }
  /**
   * Reads a key. The response does not include the revision of the read, so we report the revision of the key's last
   * write instead. The key has the same value at both revisions.
   */
  const get = async (key: number): Promise<Answer & { readonly read: number }> => {
    const { revision, value } = await ask('GET', key)
    return { revision, read: keys.numberOf(key, value) }
  }
  return {
    ownKeys: false,
    async fill(from, to) {
      for (let key = from; key < to; key += 1) await put(key, textOf(keys.firstValue(key)))
    },
    async perform(operation) {
      if (operation.type === 'put') return put(operation.key, textOf(operation.value))
      if (operation.type === 'read') return get(operation.key)
      throw new Error(`The single-key HTTP API does not support ${operation.type}.`)
    },
    async readBack(from, to) {
      const numbers: number[] = []
      for (let key = from; key < to; key += 1) numbers.push((await get(key)).read)
      return numbers
    },
  }
}
