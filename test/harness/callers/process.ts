import { goLoad } from '../systems/etcd-go.ts'
import type { Driver, DriverOptions } from './driver.ts'
import { type KeyOptions, Keys } from './keys.ts'
import { Load, type ProcessIndex } from './load.ts'

// Entry point of a child process that generates load. It runs `Load` methods one at a time at its parent's request, and
// exits when the parent does.

/** Drivers are loaded on demand. */
const DRIVERS = {
  decree: async (options) => (await import('../systems/decree-driver.ts')).openDecree(options),
  'decree-strings': async (options) => (await import('../systems/decree-driver.ts')).openDecree(options, 'strings'),
  'decree-reads': async (options) => (await import('../systems/decree-driver.ts')).openDecree(options, 'reads'),
  'http-keys': async (options) => (await import('../systems/http-keys-driver.ts')).openHttpKeys(options),
  'http-idempotent': async (options) => (await import('../systems/http-keys-driver.ts')).openHttpKeys(options, true),
  etcd: async (options) => (await import('../systems/etcd-driver.ts')).openEtcd(options),
  etcd3: async (options) => (await import('../systems/etcd3-driver.ts')).openEtcd3(options),
  'etcd-http': async (options) => (await import('../systems/etcd-http-driver.ts')).openEtcdHttp(options),
  redis: async (options) => (await import('../systems/redis-driver.ts')).openRedis(options),
  'redis-wait': async (options) => (await import('../systems/redis-driver.ts')).openRedisWaiting(options),
  postgres: async (options) => (await import('../systems/postgres-driver.ts')).openPostgres(options),
  echo: async (options) => (await import('../systems/echo.ts')).openEcho(options),
} as const satisfies Readonly<Record<string, (options: DriverOptions) => Promise<Driver>>>

/** The configuration of one load-generating process. */
export interface Setup extends Omit<DriverOptions, 'keys'> {
  readonly driver: keyof typeof DRIVERS
  readonly keys: KeyOptions
  /** Whether the callers use etcd's Go client. The driver then only fills the keys and reads them back. */
  readonly usesGo?: boolean | undefined
}

/** A message from the parent: first the setup, then method calls. */
export type Request =
  | { readonly setup: Setup; readonly place: ProcessIndex }
  | { readonly method: keyof Load; readonly args: readonly unknown[] }

export type Reply = { readonly answer: unknown } | { readonly error: string }

let load: Load | undefined

process.on('message', (request: Request) => {
  perform(request).then(
    (answer) => process.send?.({ answer } satisfies Reply),
    (error: unknown) => {
      process.send?.({ error: error instanceof Error ? error.message : String(error) } satisfies Reply)
    },
  )
})
process.on('disconnect', () => process.exit(0))

async function perform(request: Request): Promise<unknown> {
  if ('setup' in request) {
    const { driver, ...setup } = request.setup
    const keys = new Keys(setup.keys)
    load = new Load(await DRIVERS[driver]({ ...setup, keys }), keys, request.place)
    if (setup.usesGo === true) Object.assign(load, goLoad({ ...setup, keys }, request.place))
    return null
  }
  const method = load?.[request.method] as ((...args: readonly unknown[]) => unknown) | undefined
  return method?.apply(load, [...request.args])
}
