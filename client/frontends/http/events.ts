import { createHash, hash } from 'node:crypto'
import { Lru, memoize } from '../../../lang/lru.ts'
import type { KeyChange } from '../../../proto/gen/decree/v1/store.ts'
import type { DecreeError } from '../../errors.ts'
import { batchFrame, changeJson, liveJson } from '../../json/response.ts'
import type { EncodedLiveResult } from '../../watch/live-query.ts'
import { changeBytes, type WholeBatch } from '../../watch/parts.ts'
import { problemOf } from './problem.ts'

/** A server-sent event, or a part of one. */
export type Chunk = string | Buffer

/** Memory that a stream keeps alive. If several streams name the same owner, only the largest size counts. */
export type Holding = readonly [owner: unknown, bytes: number]

/** Produces the events of one stream. */
export interface EventSource {
  /**
   * Resolves with undefined at the end, and must settle when the client disconnects. It may wait only between events,
   * because heartbeats are sent meanwhile. A failure of the first call becomes an HTTP error status.
   */
  next(): Promise<Chunk | undefined>
  held(): readonly Holding[]
  /** Releases the source's memory. `next` then fails with `error`, if there is one. */
  stop(error?: DecreeError): void
}

/** Formats an error as an event. The type `problem` ends a failed stream. */
export function problemEvent(error: unknown, type: 'problem' | 'stale' = 'problem'): string {
  return `event: ${type}\ndata: ${JSON.stringify(problemOf(error))}\n\n`
}

/**
 * An empty comment line in the server-sent events format. Clients ignore it, so it can be sent to flush the response
 * headers or to keep the connection alive.
 */
export const COMMENT = ':\n\n'

/** Formatting less data than this is about as fast as finding it in the cache. */
const CACHED_BYTES_MIN = 512
const CACHE_BYTES = 32 * 2 ** 20
const CACHE_ENTRY_BYTES = 500
/** A batch is formatted in groups of changes of about this size. */
const GROUP_BYTES = 64 * 1024

/**
 * The recent chunks of all access tokens. A key is a digest of everything in its chunk, so a stream can only find what
 * the node has sent to that stream.
 */
const CACHE = new Lru<Buffer>(CACHE_BYTES)

function cached(key: string, format: () => string): Buffer {
  const chunk = CACHE.get(key) ?? Buffer.from(format())
  // The cache would ignore a larger chunk, for which sharing matters most.
  CACHE.add(key, chunk, Math.min(CACHE_ENTRY_BYTES + chunk.buffer.byteLength, CACHE_BYTES / 2))
  return chunk
}

export const digestOf = memoize((value: Uint8Array) => hash('sha256', value, 'buffer'))

export function resultEvent(result: EncodedLiveResult): Chunk {
  const format = () => `data: ${liveJson(result)}\n\n`
  if (result.value.length < CACHED_BYTES_MIN) return format()
  return cached(`${result.status} ${digestOf(result.value).toString('base64')}`, format)
}

/** Formats a watch's batch as one event. */
export function* batchEvent(batch: WholeBatch, id: string): Generator<Chunk, undefined> {
  const [opening, closing] = batchFrame(batch)
  const isSmall = batch.bytes < CACHED_BYTES_MIN
  const groups = isSmall ? [batch.changes] : groupsOf(batch.changes)
  for (const group of groups) {
    const before = group === groups[0] ? `id: ${id}\ndata: ${opening}` : ','
    const after = group === groups.at(-1) ? `${closing}\n\n` : ''
    const format = () => before + group.map(changeJson).join() + after
    yield isSmall ? format() : cached(before + digestOfGroup(group) + after, format)
  }
}

const groupsOf = memoize((changes: readonly KeyChange[]): readonly (readonly KeyChange[])[] => {
  const groups: KeyChange[][] = [[]]
  let bytes = 0
  for (const change of changes) {
    if (bytes >= GROUP_BYTES) {
      groups.push([])
      bytes = 0
    }
    groups.at(-1)?.push(change)
    bytes += changeBytes(change)
  }
  return groups
})

/** Must cover every field that `changeJson` formats. */
const digestOfGroup = memoize((changes: readonly KeyChange[]) => {
  const digest = createHash('sha256')
  for (const { key, version, revision, value, previous } of changes) {
    digest.update(JSON.stringify([key, version, revision, value?.length, previous && [previous.value?.length]]))
    for (const bytes of [value, previous?.value]) if (bytes !== undefined) digest.update(bytes)
  }
  return digest.digest('base64')
})
