import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { parseSettings, postgresUrlOf, UsageError } from './index.ts'

const BASE = ['--my-ip', '10.0.0.1', '--node-ips', '10.0.0.1', '10.0.0.2,10.0.0.3:9']

function usageErrorFor(args: readonly string[], environment: Readonly<Record<string, string>> = {}): string {
  try {
    parseSettings(args, environment)
  } catch (error) {
    if (error instanceof UsageError && error.status === 2) return error.message
    throw error
  }
  throw new Error('expected a usage error')
}

describe('parseSettings', () => {
  it('accepts addresses separated by spaces or commas, or in repeated flags, and adds the default port', () => {
    const expected = ['10.0.0.1:50051', '10.0.0.2:50051', '10.0.0.3:9']
    expect(parseSettings(BASE).addresses).toEqual(expected)
    const repeated = ['--node-ips', '10.0.0.1', '--node-ips', '10.0.0.3:9', '--node-ips', '10.0.0.2']
    expect(parseSettings(['--my-ip', '10.0.0.1:50051', ...repeated]).addresses).toEqual(expected)
  })

  it('derives the default data directory from the address', () => {
    expect(parseSettings(BASE).dataDirectory).toBe('./data/10.0.0.1-50051')
    expect(parseSettings([...BASE, '--data-dir', '/x']).dataDirectory).toBe('/x')
    expect(parseSettings([...BASE, '--memory']).dataDirectory).toBeNull()
  })

  it('allows the listen address to differ from the advertised address', () => {
    expect(parseSettings(BASE).listen).toBe('10.0.0.1:50051')
    expect(parseSettings([...BASE, '--listen', '0.0.0.0:9'])).toMatchObject({
      address: '10.0.0.1:50051',
      listen: '0.0.0.0:9',
      dataDirectory: './data/10.0.0.1-50051',
    })
  })

  it('disables metrics by default', () => {
    expect(parseSettings(BASE).metrics).toBeNull()
    expect(parseSettings([...BASE, '--metrics', 'node-1.example:9464']).metrics).toBe('node-1.example:9464')
  })

  it('converts durations to ticks', () => {
    expect(parseSettings(BASE).core).toEqual({
      heartbeatTicks: 5,
      suspectTicksMin: 15,
      suspectTicksMax: 30,
      rotateTicks: 500,
    })
    const { core } = parseSettings([...BASE, '--rotate', 'off', '--heartbeat', '20', '--suspect', '0.1s'])
    expect(core).toEqual({
      heartbeatTicks: 2,
      suspectTicksMin: 10,
      suspectTicksMax: 20,
      rotateTicks: 0,
      extensionsMax: 0,
    })
  })

  it.each([
    [[], /--my-ip is missing/],
    [
      ['--my-ip', '10.0.0.9', '--node-ips', '10.0.0.1'],
      /--node-ips must contain this node's own address, 10\.0\.0\.9:50051/,
    ],
    [['--my-ip', '10.0.0.1:99999', '--node-ips', '10.0.0.1'], /is not a node address/],
    [[...BASE, '--rotate', 'never'], /use a time/],
    [[...BASE, '--suspect', '60ms'], /at least twice --heartbeat/],
    [[...BASE, '--memory', '--data-dir', 'x'], /cannot be used together/],
    [[...BASE, '--store', 'redis://h', '--data-dir', 'x'], /--data-dir and --store cannot be used together/],
    [[...BASE, '--store', 'redis://h', '--memory'], /--memory and --store cannot be used together/],
    [[...BASE, '--forwards'], /unknown option '--forwards'/],
    [[...BASE, '--log-level', 'loud'], /use fatal, error, warn, info, debug or silent, not "loud"/],
    [[...BASE, '--rotat', '5s'], /unknown option '--rotat' \(Did you mean --rotate\?\)/],
    [[...BASE, '--data-dir', ''], /--data-dir: use a path/],
    [[...BASE, '--data-dir', '~/data'], /--data-dir: "~\/data" begins with ~/],
    [[...BASE, '--config', '$HOME/decree.json'], /--config: "\$HOME\/decree\.json" contains an unexpanded variable/],
    [
      [...BASE, '--max-bytes', '10'],
      /--max-bytes: use a size of 16MiB or more, such as 500MB or 10GiB, or off, not "10"/,
    ],
    [[...BASE, '--max-bytes', '10G'], /--max-bytes: use a size of .*, not "10G"/],
    [[...BASE, '--max-bytes', '-1GiB'], /--max-bytes/],
    [[...BASE, '--max-bytes', '1e9GiB'], /--max-bytes: use a size/],
    [[...BASE, '--max-bytes', '99999999TiB'], /--max-bytes: use a size/],
    [['--my-ip', '10.0.0.1,10.0.0.2', '--node-ips', '10.0.0.1'], /--my-ip: use one address/],
    [[...BASE, '--listen', '10.0.0.1:99999'], /--listen: .*is not a node address/],
    [[...BASE, '--metrics', '10.0.0.1'], /--metrics: use one address with its port, .*, not "10\.0\.0\.1"/],
    [[...BASE, '--metrics', ':9464'], /--metrics: ":9464" is not a node address/],
    [[...BASE, '--metrics', '10.0.0.1:50051'], /--metrics: the node itself listens on 10\.0\.0\.1:50051; use another/],
  ])('rejects %j with a one-line message', (args, message) => {
    const said = usageErrorFor(args)
    expect(said).toMatch(message)
    expect(said.split('\n').length).toBe(1)
  })
})

describe('environment variables', () => {
  const BASE_VARIABLES = { DECREE_MY_IP: '10.0.0.1', DECREE_NODE_IPS: '10.0.0.1 10.0.0.2,10.0.0.3:9' }

  it('provide settings, with lower precedence than flags', () => {
    const environment = { ...BASE_VARIABLES, DECREE_ROTATE: 'off', DECREE_MEMORY: 'true', DECREE_LOG_FORMAT: 'json' }
    expect(parseSettings([], environment)).toMatchObject({
      addresses: ['10.0.0.1:50051', '10.0.0.2:50051', '10.0.0.3:9'],
      dataDirectory: null,
      core: { rotateTicks: 0 },
      logFormat: 'json',
    })
    expect(parseSettings(['--rotate', '1s'], environment).core.rotateTicks).toBe(100)
  })

  it('can be combined with --leader nearest, which disables rotation', () => {
    expect(parseSettings(['--rotate', 'auto'], BASE_VARIABLES).core).toEqual(parseSettings([], BASE_VARIABLES).core)
    expect(parseSettings(['--leader', 'nearest', '--rotate', '5s'], BASE_VARIABLES).core.rotateTicks).toBe(0)
    expect(parseSettings([], BASE_VARIABLES)).toMatchObject({ isPlacing: false, isForwarding: false })
  })

  it('count as unset if empty, and turn a switch off with "false"', () => {
    const environment = { ...BASE_VARIABLES, DECREE_ROTATE: '', DECREE_MEMORY: 'false' }
    expect(parseSettings([], environment)).toMatchObject({
      core: { rotateTicks: 500 },
      dataDirectory: expect.any(String),
    })
  })

  it.each([
    [{ DECREE_ROTAET: '5s' }, /DECREE_ROTAET in the environment is not a setting; did you mean DECREE_ROTATE\?/],
    [{ DECREE_CONFIGS: 'x' }, /did you mean DECREE_CONFIG\?/],
    [{ DECREE_DATA_DIR: '"/srv/data"' }, /DECREE_DATA_DIR: ".*" has quotes that would become part of the name/],
    [{ DECREE_DATA_DIR: '/srv/data\r' }, /DECREE_DATA_DIR: "\/srv\/data\\r" ends with a carriage return/],
    [{ DECREE_CONFIG: "'/srv/decree.json'" }, /DECREE_CONFIG: ".*" has quotes/],
    [{ DECREE_MEMORY: 'maybe' }, /DECREE_MEMORY: use true or false, not "maybe"/],
    [{ DECREE_SUSPECT: '60ms' }, /DECREE_SUSPECT \(60 ms\) must be at least twice --heartbeat \(50 ms\)/],
    [{ DECREE_NODE_IPS: '10.0.0.7' }, /DECREE_NODE_IPS must contain this node's own address/],
  ])('are rejected with a one-line message: %j', (environment, message) => {
    const said = usageErrorFor(['--my-ip', '10.0.0.1'], { ...BASE_VARIABLES, ...environment })
    expect(said).toMatch(message)
    expect(said).not.toContain('\n')
  })

  it('cause a warning if they start with DECREE_ but no part of Decree reads them', () => {
    const environment = { ...BASE_VARIABLES, DECREE_SERVER_IP: 'x', DECREE_PORT: 'tcp://10.0.0.1:1', OTHER: '' }
    const { warnings } = parseSettings([], environment)
    expect(warnings).toEqual(['DECREE_PORT in the environment is not a setting; it has no effect'])
  })
})

describe('--store', () => {
  const URL = 'rediss://:geheim@redis.example.org:6380/1'

  it('replaces the data directory', () => {
    expect(parseSettings([...BASE, '--store', URL])).toMatchObject({ store: URL, dataDirectory: null })
    expect(parseSettings(BASE, { DECREE_STORE: 'redis://h' })).toMatchObject({ store: 'redis://h' })
  })

  it('overrides or yields to --memory and --data-dir, depending on which is given as a flag', () => {
    const environment = { DECREE_STORE: URL }
    expect(parseSettings([...BASE, '--memory'], environment)).toMatchObject({ store: null, dataDirectory: null })
    expect(parseSettings([...BASE, '--data-dir', '/x'], environment)).toMatchObject({
      store: null,
      dataDirectory: '/x',
    })
    const file = { DECREE_DATA_DIR: '/x', DECREE_MEMORY: 'false' }
    expect(parseSettings([...BASE, '--store', URL], file)).toMatchObject({ store: URL, dataDirectory: null })
  })

  it.each([
    'http://:geheim@h',
    'redis://:geheim@h/db',
    'redis://:geheim@h?a=b',
    'redis://:ge/heim@h',
    'redis:geheim',
    'geheim',
  ])('rejects an invalid URL without revealing the password: %s', (url) => {
    const said = usageErrorFor([...BASE, '--store', url])
    expect(said).toMatch(/^error: --store: use a URL such as redis:/)
    expect(said).not.toContain('heim')
  })
})

describe('a server on PostgreSQL', () => {
  const URL = 'postgres://decree:geheim@db.example.org/data?sslmode=require'

  it('needs no node addresses, and listens on loopback by default', () => {
    const alone = parseSettings(['--store', URL])
    expect(alone).toMatchObject({ store: URL, dataDirectory: null, listen: '127.0.0.1:50051' })
    expect(postgresUrlOf(alone)).toBe(URL)
    const explicit = parseSettings(['--my-ip', '10.0.0.1:7'], { DECREE_STORE: URL })
    expect(explicit).toMatchObject({ address: '10.0.0.1:7', addresses: ['10.0.0.1:7'] })
    expect(postgresUrlOf(parseSettings([...BASE, '--store', 'redis://h']))).toBe(null)
  })

  it('rejects consensus settings', () => {
    expect(usageErrorFor(['--store', URL, '--rotate', '5s'])).toMatch(/^error: --rotate applies only to cluster nodes/)
    expect(usageErrorFor(['--store', URL, '--join'])).toMatch(/^error: --join applies only to cluster nodes/)
  })

  it.each(['postgres://:geheim@h', 'postgres://:ge/heim@h/db', 'postgresql:geheim'])('rejects %s', (url) => {
    const said = usageErrorFor(['--store', url])
    expect(said).toMatch(/^error: --store: use a URL such as redis:/)
    expect(said).not.toContain('heim')
  })
})

describe('a settings file', () => {
  let directory: string

  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), 'decree-settings-'))
  })

  afterAll(() => rmSync(directory, { recursive: true }))

  function write(text: string | Uint8Array): string {
    const file = join(directory, 'decree.json')
    writeFileSync(file, text)
    return file
  }

  const ALL = {
    join: true,
    'my-ip': '10.0.0.1',
    'node-ips': ['10.0.0.1', '10.0.0.2'],
    listen: '0.0.0.0',
    'data-dir': '/x',
    'max-bytes': '1.5GiB',
    'history-time': '60s',
    'history-bytes': '1GiB',
    rotate: 'off',
    forward: true,
    leader: 'any',
    heartbeat: 20,
    suspect: '0.1s',
    'log-level': 'debug',
    'log-format': 'json',
    'tls-ca': '/ca.pem',
    'tls-cert': '/node.pem',
    'tls-key': '/node-key.pem',
    tls: 'optional',
    'tls-clients': 'token',
    metrics: '[::1]:9464',
    http: '[::1]:8080',
    'http-origin': ['https://ops.example.org'],
    etcd: '10.0.0.1:2379',
    'exit-with-stdin': true,
  }

  it('can provide every setting', () => {
    expect(parseSettings(['--config', write(JSON.stringify(ALL))])).toEqual({
      address: '10.0.0.1:50051',
      addresses: ['10.0.0.1:50051', '10.0.0.2:50051'],
      joins: true,
      listen: '0.0.0.0:50051',
      dataDirectory: '/x',
      store: null,
      maxBytes: 1.5 * 2 ** 30,
      history: { ticksMax: 6_000, bytesMax: 2 ** 30 },
      core: { heartbeatTicks: 2, suspectTicksMin: 10, suspectTicksMax: 20, rotateTicks: 0, extensionsMax: 0 },
      logLevel: 'debug',
      isForwarding: true,
      isPlacing: false,
      logFormat: 'json',
      metrics: '[::1]:9464',
      http: { address: '[::1]:8080', origins: ['https://ops.example.org'] },
      etcd: '10.0.0.1:2379',
      tls: {
        files: { ca: '/ca.pem', cert: '/node.pem', key: '/node-key.pem' },
        isOptional: true,
        certifiesClients: false,
      },
      exitsWithStdin: true,
      warnings: [],
    })
  })

  it('may contain comments and trailing commas, and may be encoded in UTF-16', () => {
    const text = `// Of the first machine.
{
  "my-ip": "10.0.0.1", /* not "10.0.0.2" */
  "node-ips": ["10.0.0.1", "10.0.0.2",],
  "data-dir": "/srv//Zürich/*", // a comment
}
`
    const expected = { address: '10.0.0.1:50051', dataDirectory: '/srv//Zürich/*' }
    expect(parseSettings(['--config', write(text)])).toMatchObject(expected)
    expect(parseSettings(['--config', write(Buffer.from(`\ufeff${text}`, 'utf16le'))])).toMatchObject(expected)
    expect(usageErrorFor(['--config', write(Buffer.from(text, 'latin1'))])).toMatch(
      /decree\.json is not UTF-8 \(line 5, column 23\); save it as UTF-8\.$/,
    )
  })

  it('is overridden by the environment, which is overridden by flags', () => {
    const environment = { DECREE_CONFIG: write(JSON.stringify(ALL)), DECREE_HEARTBEAT: '30', DECREE_ROTATE: '1s' }
    const { core, logLevel } = parseSettings(['--rotate', '2s'], environment)
    expect({ core, logLevel }).toMatchObject({ core: { heartbeatTicks: 3, rotateTicks: 200 }, logLevel: 'debug' })
  })

  it('has its choice of memory or a data directory overridden by a flag', () => {
    expect(parseSettings(['--memory', '--config', write(JSON.stringify(ALL))]).dataDirectory).toBeNull()
    const inMemory = write(JSON.stringify({ ...ALL, 'data-dir': undefined, memory: true }))
    expect(parseSettings(['--config', inMemory]).dataDirectory).toBeNull()
    expect(parseSettings(['--data-dir', 'y', '--config', inMemory]).dataDirectory).toBe('y')
  })

  it.each([
    ['{"rotat": "5s"}', /"rotat" in .*decree\.json is not a setting; did you mean "rotate"\?/],
    ['{"dataDir": "5s"}', /did you mean "data-dir"\?/],
    ['{"colour": 1}', /"colour" in .*decree\.json is not a setting; --help lists them/],
    ['{"memory": "yes"}', /"memory" in .*decree\.json must be a boolean, not a string/],
    ['{"rotate": [1]}', /"rotate" in .*decree\.json must be a string or a number, not a list/],
    ['{"rotate": 5}', /"rotate" in .*decree\.json: use a time from 10ms to 3600s.*, not "5"/],
    ['{"node-ips": [1]}', /must be a string or a list of strings, not a list/],
    ['{"rotate": null}', /must be a string or a number, not null/],
    ['{\n"rotate": ,\n}', /decree\.json is not valid JSON: expected a value, found , \(line 2\)\.$/],
    ['{"memory": true//\n"rotate": 1}', /expected "," or "}", found "rotate" \(line 2\)/],
    ['{"rotate": 5s}', /expected a value, found 5s \(line 1\)/],
    ['{\r\n  // why\r\n  rotate: "5s"\r\n}', /expected a name in double quotes, found rotate \(line 3\)/],
    ['{"rotate": "5s"\n"memory": true}', /expected "," or "}", found "memory" \(line 2\)/],
    ['{"data-dir": "C:\\data"}', /expected a string in which \\ is written \\\\, found "C:\\data" \(line 1\)/],
    ['{"rotate": "5s', /expected a string with a closing quote, found "5s \(line 1\)/],
    ['{"rotate": "5s"', /found the end of the file \(line 1\)/],
    ['{} {}', /expected the end of the file, found {/],
    ['', /expected a value, found the end of the file \(line 1\)/],
    ['{"data-dir": "~/data"}', /"data-dir" in .*decree\.json: "~\/data" begins with ~/],
    ['["rotate"]', /decree\.json must hold one JSON object/],
  ])('is rejected with a one-line message: %s', (text, message) => {
    const said = usageErrorFor([...BASE, '--config', write(text)])
    expect(said).toMatch(message)
    expect(said).not.toContain('\n')
  })

  it('is named in the error if it cannot be read', () => {
    expect(usageErrorFor([...BASE, '--config', '/nowhere/at/all'])).toMatch(/\/nowhere\/at\/all cannot be read: /)
  })
})
