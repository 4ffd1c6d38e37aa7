import { createHash } from 'node:crypto'
import { createClient } from '@redis/client'
import { textOf } from '../callers/documents.ts'
import { type Driver, type DriverOptions, FailedCall, type Operation } from '../callers/driver.ts'

/** A read-modify-write script, equivalent to the Decree program `x = get $key; put $key $value;`. */
const RMW_SCRIPT = `local x = redis.call('GET', KEYS[1]) redis.call('SET', KEYS[1], ARGV[1]) return x`

const TRANSFER_SCRIPT = `
  local a = tonumber(redis.call('GET', KEYS[1]))
  if a < tonumber(ARGV[1]) then return {a} end
  local b = tonumber(redis.call('GET', KEYS[2]))
  redis.call('SET', KEYS[1], a - ARGV[1])
  redis.call('SET', KEYS[2], b + ARGV[1])
  return {a, b}
`

/** Opens a driver whose callers share one connection. Concurrent commands are combined into one socket write. */
export function openRedis(options: DriverOptions): Promise<Driver> {
  return open(options, 1, false)
}

/**
 * Opens a driver that waits for a replica to acknowledge each write. Each caller has its own connection, because the
 * WAIT command blocks the connection.
 */
export function openRedisWaiting(options: DriverOptions): Promise<Driver> {
  return open(options, options.callersMax, true)
}

/**
 * Opens a driver that uses node-redis, a popular Redis client for Node.js. If `waits` is true, each write is followed
 * by a WAIT for one replica.
 */
async function open(
  { addresses: [address = ''], keys }: DriverOptions,
  connections: number,
  waits: boolean,
): Promise<Driver> {
  const first = createClient({ url: `redis://${address}`, RESP: 2 })
  const clients = [first, ...Array.from({ length: connections - 1 }, () => first.duplicate())]
  // Ignore error events, because a broken connection also fails the calls that use it.
  for (const client of clients) client.on('error', () => {})
  await Promise.all(clients.map((client) => client.connect()))
  const appendScript = `local x = redis.call('GET', KEYS[1])
    redis.call('SET', KEYS[1], string.sub(x .. ARGV[1], -${keys.valueBytes})) return x`
  const appendSha = shaOf(appendScript)
  for (const script of [RMW_SCRIPT, TRANSFER_SCRIPT, appendScript]) await first.sendCommand(['SCRIPT', 'LOAD', script])
  const idle = [...clients]

  const wordsFor = (operation: Operation): readonly string[] => {
    switch (operation.type) {
      case 'read':
        return ['GET', keys.nameOf(operation.key)]
      case 'put':
        return ['SET', keys.nameOf(operation.key), textOf(operation.value)]
      case 'rmw':
        return ['EVALSHA', RMW_SHA, '1', keys.nameOf(operation.key), textOf(operation.value)]
      case 'append':
        return ['EVALSHA', appendSha, '1', keys.nameOf(operation.key), operation.piece]
      case 'transfer': {
        const { from, to, amount } = operation
        return ['EVALSHA', TRANSFER_SHA, '2', keys.nameOf(from), keys.nameOf(to), String(amount)]
      }
      default:
        throw new Error(`Redis cannot do ${operation.type}.`)
    }
  }

  return {
    /**
     * Each caller uses its own keys. To verify the results for shared keys, we would need to know the transaction
     * order, which Redis does not report.
     */
    ownKeys: true,

    async fill(from, to) {
      const words = ['MSET']
      for (let key = from; key < to; key += 1) words.push(keys.nameOf(key), textOf(keys.firstValue(key)))
      await first.sendCommand(words)
    },

    async perform(operation) {
      const client = waits ? idle.pop() : first
      if (client === undefined) throw new Error('There are more callers than connections.')
      try {
        // Pipeline the operation and its WAIT command, so that they share a socket write.
        const answers = [client.sendCommand(wordsFor(operation))]
        if (waits && operation.type !== 'read') answers.push(client.sendCommand(['WAIT', '1', '0']))
        const [answer, replicas] = await Promise.all(answers)
        if (typeof replicas === 'number' && replicas < 1) throw new Error('No replica acknowledged the write.')
        if (operation.type === 'put') return { revision: null }
        if (operation.type !== 'transfer') return { revision: null, read: keys.numberOf(operation.key, answer) }
        const [read, second] = Array.isArray(answer) ? answer : []
        return { revision: null, read: Number(read), ...(second !== undefined && { second: Number(second) }) }
      } catch (error) {
        throw new FailedCall('failed', true, error instanceof Error ? error.message : String(error))
      } finally {
        if (waits) idle.push(client)
      }
    },

    async readBack(from, to) {
      const all = Array.from({ length: to - from }, (_, n) => from + n)
      const values = await first.sendCommand(['MGET', ...all.map((key) => keys.nameOf(key))])
      if (!Array.isArray(values)) throw new Error('Redis did not answer MGET with a list.')
      return all.map((key, n) => keys.numberOf(key, values[n]))
    },
  }
}

/** The hash by which Redis identifies a script. */
function shaOf(script: string): string {
  return createHash('sha1').update(script).digest('hex')
}

const RMW_SHA = shaOf(RMW_SCRIPT)
const TRANSFER_SHA = shaOf(TRANSFER_SCRIPT)
