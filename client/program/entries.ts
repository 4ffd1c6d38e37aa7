import { invalid } from '../arguments.ts'
import { DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import type { CallOptions, ProgramResult } from '../session/call.ts'
import { decodeValue, type Input, type Value } from '../value.ts'
import { encodeProgram, type Parameters } from './program.ts'
import type { SendProgram } from './requests.ts'
import { decodeResponse, withJson } from './result.ts'
import { checkTtl, type PutOptions, ttlFor } from './ttl.ts'

/** The result of a write. */
export interface Written {
  readonly revision: bigint
}

/** The result of a delete. */
export interface Deleted extends Written {
  /** Whether the key existed. Absent if the access token does not allow reading the key. */
  readonly existed?: boolean
}

const WITH_READS = { reads: true }
const WITHOUT_READS = { reads: false }

const DELETE = 'existed = exists $key; delete $key; return existed;'

/**
 * A program that updates a key's TTL by rewriting its value. It reads the value with `scan`, because `get` would also
 * send the value back to the client.
 */
const TOUCH = `
for key, value in scan $key limit 1 {
  if key == $key { put key value ttl $ttl; return true; }
}
return false;
`

/** Reads and writes individual entries. Each method runs a program and throws `DecreeError` on failure. */
export class Entries {
  readonly #ask: SendProgram

  constructor(ask: SendProgram) {
    this.#ask = ask
  }

  async get(key: string, options?: CallOptions): Promise<Value> {
    const { value } = await this.#run('get $key;', { key }, options, WITH_READS)
    const read = value.reads.find((entry) => entry.key === key)
    return read === undefined ? null : decodeValue(read.value)
  }

  /** Reads several keys. Keys that do not exist are omitted from the result. */
  async getMany(keys: readonly string[], options?: CallOptions): Promise<ReadonlyMap<string, Value>> {
    return decodeResponse(await this.#run('for key in $keys { get key; }', { keys }, options, WITH_READS)).reads
  }

  async has(key: string, options?: CallOptions): Promise<boolean> {
    return isTrue(await this.#run('return exists $key;', { key }, options))
  }

  async put(key: string, value: Input, options?: PutOptions): Promise<Written> {
    const ttl = ttlFor(options)
    if (ttl === undefined) return toWriteResult(await this.#run('put $key $value;', { key, value }, options))
    return toWriteResult(await this.#run('put $key $value ttl $ttl;', { key, value, ttl }, options))
  }

  async delete(key: string, options?: CallOptions): Promise<Deleted> {
    try {
      const result = await this.#run(DELETE, { key }, options)
      return withJson({ ...toWriteResult(result), existed: isTrue(result) })
    } catch (error) {
      if (!(error instanceof DecreeError) || error.code !== 'not_allowed' || error.outcome !== 'none') throw error
      // The token may be write-only. Retry with a program that does not check whether the key existed.
      return toWriteResult(await this.#run('delete $key;', { key }, options))
    }
  }

  /**
   * Sets a key's TTL and leaves the stored value unchanged. If `ttlMs` is null, the key never expires. Returns whether
   * the key exists.
   */
  async touch(key: string, ttlMs: number | null, options?: CallOptions): Promise<boolean> {
    if (ttlMs !== null) checkTtl(ttlMs)
    return isTrue(await this.#run(TOUCH, { key, ttl: ttlMs }, options))
  }

  async #run(
    text: string,
    parameters: Parameters,
    options: CallOptions = {},
    { reads } = WITHOUT_READS,
  ): Promise<ProgramResult> {
    return await this.#ask(encodeProgram(text, parameters, !reads), options)
  }
}

/**
 * Returns the keys as an array. Throws `invalid_argument` if `keys` is not a collection, or `limit_exceeded` if there
 * are too many.
 */
export function checkKeys(keys: Iterable<string>): readonly string[] {
  if (typeof keys !== 'object' || keys === null || !(Symbol.iterator in keys)) throw invalid('the keys must be a list')
  const list = [...keys]
  if (list.length <= LIMITS.keysMax) return list
  const message = `getMany reads at most ${LIMITS.keysMax} keys per call, not ${list.length}; read them in batches`
  throw new DecreeError('limit_exceeded', message)
}

function isTrue(result: ProgramResult): boolean {
  return decodeResponse(result).value === true
}

function toWriteResult(result: ProgramResult): Written {
  if (result.$case === 'committed') return withJson({ revision: BigInt(result.value.revision) })
  throw new DecreeError('protocol_error', 'a write without `abort` was reported as aborted', { outcome: 'unknown' })
}
