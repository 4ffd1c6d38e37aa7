import { type CallOptions, connect, type Database, DecreeError, type Result } from '../../../client/index.ts'
import { type Document, textOf } from '../callers/documents.ts'
import { type Answer, type Driver, type DriverOptions, FailedCall, groups, type Operation } from '../callers/driver.ts'

const READ = 'get $key;'
const WRITE = 'x = get $key; put $key $value;'
const PUT = 'put $key $value;'
const INCREMENT = 'put $key get $key + $one;'
const UPDATE = 'd = get $key; d.n += 1; put $key d;'
const REWRITE = 'd = get $key; put $key d;'
const TRANSFER = 'a = get $from; if a >= $amount { b = get $to; put $from a - $amount; put $to b + $amount; }'
/** The maximum total size of the values in one batch, when loading data or reading it back. */
const BATCH_BYTES_MAX = 1024 * 1024
/**
 * The timeout in ms for connecting, loading the initial data and reading back the results. It is generous because the
 * disk or the machine may be busy.
 */
const FILL_MS_MAX = 60_000

/**
 * Opens a driver that uses Decree's public client library. By default, all callers share one connection.
 *
 * `variant` changes how the driver handles documents:
 * - `strings` stores documents as JSON text.
 * - `reads` makes each update return the old document.
 */
export async function openDecree(given: DriverOptions, variant?: 'strings' | 'reads'): Promise<Driver> {
  const { addresses, connections = [addresses], access, keys } = given
  const open = connections.map((servers) => connect({ servers, ...access, timeoutMs: FILL_MS_MAX }))
  const databases = await Promise.all(open)
  const options: CallOptions = { timeoutMs: given.timeoutMs }
  const updateOptions = variant === 'reads' ? options : { ...options, reads: false }
  const toStored = (value: string | number | Document) =>
    variant === 'strings' && typeof value === 'object' ? textOf(value) : value
  const append = `x = get $key; put $key slice(x + $piece, -${keys.valueBytes});`
  const batchesOf = (from: number, to: number) =>
    groups(from, to, Math.max(1, Math.floor(BATCH_BYTES_MAX / keys.valueBytes)))
  /** Callers use the connections round-robin. */
  let turn = 0
  const next = (): Database => {
    turn = (turn + 1) % databases.length
    return databases[turn] as Database
  }

  /**
   * Executes one operation. Returns the client library's promise directly, because wrapping it would add overhead to
   * every call.
   */
  const run = (operation: Exclude<Operation, Transfer>, key: string): Promise<Result> => {
    const db = next()
    switch (operation.type) {
      case 'read':
        return db.run(READ, { key }, options)
      case 'rmw':
        return db.run(WRITE, { key, value: toStored(operation.value) }, options)
      case 'literal': {
        const name = JSON.stringify(key)
        return db.run(`x = get ${name}; put ${name} ${JSON.stringify(operation.value)};`, {}, options)
      }
      case 'append':
        return db.run(append, { key, piece: operation.piece }, options)
      case 'put':
        return db.run(PUT, { key, value: toStored(operation.value) }, options)
      case 'update':
        return db.run(variant === 'strings' ? REWRITE : UPDATE, { key }, updateOptions)
      case 'increment':
        return db.run(INCREMENT, { key, one: 1 }, options)
      case 'get-and-put':
        return getAndPut(db, key)
      default:
        return operation satisfies never
    }
  }

  const getAndPut = async (db: Database, key: string): Promise<Result> => {
    const { reads } = await db.run(READ, { key }, options)
    return { ...(await db.run(PUT, { key, value: Number(reads.get(key)) + 1 }, options)), reads }
  }

  const transfer = async ({ from, to, amount }: Transfer): Promise<Answer> => {
    const names = { from: keys.nameOf(from), to: keys.nameOf(to) }
    const { reads, revision } = committed(await next().run(TRANSFER, { ...names, amount }, options))
    const answer = { revision: Number(revision), read: keys.numberOf(from, reads.get(names.from)) }
    // If the balance is too low, a transfer does not read the second account.
    return reads.size < 2 ? answer : { ...answer, second: keys.numberOf(to, reads.get(names.to)) }
  }

  return {
    ownKeys: false,

    async fill(from, to) {
      for (const group of batchesOf(from, to)) {
        const entries = group.map((key) => [keys.nameOf(key), toStored(keys.firstValue(key))])
        await next().run('for key, value in $entries { put key value; }', { entries }, { timeoutMs: FILL_MS_MAX })
      }
    },

    async perform(operation) {
      try {
        if (operation.type === 'transfer') return await transfer(operation)
        const { key } = operation
        const name = keys.nameOf(key)
        const { reads, revision } = committed(await run(operation, name))
        const answer = { revision: Number(revision) }
        if (operation.type === 'update' && variant !== 'reads')
          return { revision: answer.revision, isUnchanged: variant === 'strings' }
        return operation.type === 'put' ? answer : { ...answer, read: keys.numberOf(key, reads.get(name)) }
      } catch (error) {
        if (!(error instanceof DecreeError)) throw error
        throw new FailedCall(error.code, error.outcome === 'unknown', error.message)
      }
    },

    async readBack(from, to) {
      const numbers: number[] = []
      for (const group of batchesOf(from, to)) {
        const names = group.map((key) => keys.nameOf(key))
        const { reads } = await next().run('for key in $keys { get key; }', { keys: names }, { timeoutMs: FILL_MS_MAX })
        for (const key of group) numbers.push(keys.numberOf(key, reads.get(keys.nameOf(key))))
      }
      return numbers
    },

    lock: (name, ttlMs) => next().lock(name, { ttlMs }),

    async watch(count, received) {
      const { revision: after } = committed(await next().run(''))
      const begin = (index: number) =>
        new Promise<void>((hasBegun) => {
          const follow = async (): Promise<void> => {
            for await (const { revision, changes, merged } of next().watch(keys.ordinaryPrefix, { after })) {
              received(index, Number(revision), changes.length, merged)
              hasBegun()
            }
          }
          follow()
        })
      await Promise.all(Array.from({ length: count }, (_, index) => begin(index)))
    },
  }
}

type Transfer = Extract<Operation, { readonly type: 'transfer' }>

function committed(result: Result): Extract<Result, { readonly status: 'committed' }> {
  if (result.status === 'committed') return result
  throw new Error('A program without `abort` was aborted.')
}
