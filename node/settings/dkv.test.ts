import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { parseSettings, UsageError } from './index.ts'

/** The environment variables for node `b` of the example cluster in DKV's documentation. */
const DKV = {
  DKV_LOG_LEVEL: 'info',
  DKV_RPC_PORT: '8080',
  DKV_REST_PORT: '8081',
  DKV_DB_PATH: 'b.db',
  DKV_NODE_ID: 'b',
  DKV_CLUSTER: 'a@127.0.0.1:7070,b@127.0.0.1:8080,c@127.0.0.1:9090',
}

function usageErrorFor(environment: Readonly<Record<string, string>>, args: readonly string[] = []): string {
  try {
    parseSettings(args, environment)
  } catch (error) {
    if (error instanceof UsageError && error.status === 2) return error.message
    throw error
  }
  throw new Error('expected a usage error')
}

describe("DKV's environment variables", () => {
  it('are enough to configure a node', () => {
    expect(parseSettings([], DKV)).toMatchObject({
      address: '127.0.0.1:8080',
      addresses: ['127.0.0.1:7070', '127.0.0.1:8080', '127.0.0.1:9090'],
      listen: '127.0.0.1:8080',
      http: { address: '127.0.0.1:8081' },
      dataDirectory: 'b.db',
      logLevel: 'info',
      warnings: [],
    })
  })

  it('make the node listen on all interfaces if the cluster spans several machines', () => {
    const cluster = { DKV_CLUSTER: 'a@one.example:7070,b@two.example:7070', DKV_RPC_PORT: '7000' }
    expect(parseSettings([], { ...DKV, ...cluster })).toMatchObject({
      address: 'two.example:7070',
      listen: '0.0.0.0:7000',
      http: { address: '0.0.0.0:8081' },
    })
    expect(parseSettings([], { ...DKV, DKV_CLUSTER: 'b@[fd00::1]:7070' })).toMatchObject({ listen: '[::]:8080' })
  })

  it('need not all be set', () => {
    const { DKV_CLUSTER, DKV_NODE_ID } = DKV
    expect(parseSettings([], { DKV_CLUSTER, DKV_NODE_ID, DKV_REST_PORT: '' })).toMatchObject({
      listen: '127.0.0.1:8080',
      http: null,
      dataDirectory: './data/127.0.0.1-8080',
    })
  })

  it.each([
    ['trace', 'debug'],
    ['WARNING', 'warn'],
    ['panic', 'fatal'],
    ['error', 'error'],
  ])('map the log level %s to %s', (level, expected) => {
    expect(parseSettings([], { ...DKV, DKV_LOG_LEVEL: level }).logLevel).toBe(expected)
  })

  it('have the lowest precedence', () => {
    const settings = parseSettings(['--http', '127.0.0.1:1'], {
      ...DKV,
      DECREE_LOG_LEVEL: 'warn',
      DECREE_MEMORY: 'true',
    })
    expect(settings).toMatchObject({ http: { address: '127.0.0.1:1' }, logLevel: 'warn', dataDirectory: null })
  })

  it('are ignored if the cluster is configured another way', () => {
    const environment = { ...DKV, DKV_CLUSTER: 'nonsense' }
    expect(parseSettings(['--my-ip', '10.0.0.1', '--node-ips', '10.0.0.1'], environment)).toMatchObject({
      address: '10.0.0.1:50051',
      listen: '10.0.0.1:50051',
      http: null,
    })
  })

  it.each([
    [{ DKV_CLUSTER: '' }, /^error: DKV_NODE_ID is set, but DKV_CLUSTER is not; it must list all nodes, such as a@/],
    [{ DKV_CLUSTER: '127.0.0.1:7070' }, /DKV_CLUSTER: use a list of id@host:port, .*, not "127\.0\.0\.1:7070"/],
    [{ DKV_CLUSTER: 'b@127.0.0.1' }, /DKV_CLUSTER: use a list of id@host:port, .*, not "b@127\.0\.0\.1"/],
    [{ DKV_CLUSTER: 'b@127.0.0.1:99999' }, /DKV_CLUSTER: "127\.0\.0\.1:99999" is not a node address/],
    [{ DKV_CLUSTER: 'b@127.0.0.1:1,b@127.0.0.1:2' }, /DKV_CLUSTER names two nodes "b"/],
    [{ DKV_CLUSTER: 'a@127.0.0.1:1,b@127.0.0.1:1' }, /DKV_CLUSTER names two nodes at 127\.0\.0\.1:1/],
    [{ DKV_NODE_ID: '' }, /DKV_NODE_ID is missing; it specifies which node of DKV_CLUSTER this is: a, b, c/],
    [{ DKV_NODE_ID: 'd' }, /DKV_NODE_ID: DKV_CLUSTER has no node "d", only a, b, c/],
    [{ DKV_RPC_PORT: '0' }, /DKV_RPC_PORT: use a port from 1 to 65535, not "0"/],
    [{ DKV_REST_PORT: ':8081' }, /DKV_REST_PORT: use a port from 1 to 65535, not ":8081"/],
    [{ DKV_REST_PORT: '8080' }, /DKV_REST_PORT: the node itself listens on 127\.0\.0\.1:8080; use another port/],
    [{ DKV_LOG_LEVEL: 'loud' }, /DKV_LOG_LEVEL: use fatal, error, .*, not "loud"/],
    [{ DKV_DB_PATH: '~/b.db' }, /DKV_DB_PATH: "~\/b\.db" begins with ~/],
    [{ DKV_REST_PROT: '8081' }, /DKV_REST_PROT in the environment is not a setting; did you mean DKV_REST_PORT\?/],
  ])('are rejected with a one-line message: %j', (environment, message) => {
    const said = usageErrorFor({ ...DKV, ...environment })
    expect(said).toMatch(message)
    expect(said).not.toContain('\n')
  })

  it("must not point to DKV's own data file", () => {
    const directory = mkdtempSync(join(tmpdir(), 'decree-dkv-'))
    try {
      const file = join(directory, 'b.db')
      writeFileSync(file, 'data')
      expect(usageErrorFor({ ...DKV, DKV_DB_PATH: file })).toMatch(/b\.db is a file, .*; choose another path, and copy/)
      expect(parseSettings(['--data-dir', 'c.db'], { ...DKV, DKV_DB_PATH: file }).dataDirectory).toBe('c.db')
    } finally {
      rmSync(directory, { recursive: true })
    }
  })
})
