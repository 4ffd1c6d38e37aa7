import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { fatalErrorOf, run, SERVER } from '../support/commands.ts'
import { leaderOf, statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

const HERE = '127.0.0.1:50051'
const THERE = '127.0.0.2:50051'
const ELSEWHERE = '127.0.0.3:50051'

describe('an invalid command line', () => {
  const cases: readonly (readonly [what: string, args: readonly string[], sentence: string])[] = [
    [
      '--node-ips omits this node',
      ['--my-ip', '127.0.0.1', '--node-ips', '127.0.0.2', '127.0.0.3'],
      `--node-ips must contain this node's own address, ${HERE}; it names ${THERE} ${ELSEWHERE}.`,
    ],
    [
      'misspelled option',
      ['--my-ip', '127.0.0.1', '--node-ips', '127.0.0.1', '--data-dri', 'x'],
      "unknown option '--data-dri' (Did you mean --data-dir?)",
    ],
    ['unknown option', ['--my-ip', '127.0.0.1', '--quorum', '1'], "unknown option '--quorum'"],
    [
      'unexpected positional argument',
      ['--memory', 'please', '--my-ip', '127.0.0.1'],
      'too many arguments. Expected 0 arguments but got 1.',
    ],
    [
      'missing address',
      ['--node-ips', '127.0.0.1'],
      '--my-ip is missing; you can also set DECREE_MY_IP, or "my-ip" in a --config file.',
    ],
    [
      'port out of range',
      ['--my-ip', '127.0.0.1:99999', '--node-ips', '127.0.0.1'],
      '--my-ip: "127.0.0.1:99999" is not a node address: use ip or ip:port.',
    ],
  ]
  it.each(cases)('causes a one-line error and exit status 2: %s', async (_, args, sentence) => {
    const ended = await run(SERVER, args)
    expect(ended).toEqual({ status: 2, signal: null, stdout: '', stderr: `error: ${sentence}\n` })
  })
})

describe('a node that cannot listen on its address', () => {
  const start = (address: string) => fatalErrorOf(['--my-ip', address, '--node-ips', address, '--memory'])

  it('reports that the port is in use, and suggests a fix', async () => {
    const [address = ''] = await freeAddresses(1)
    const [host, port] = address.split(':')
    const other = createServer().listen(Number(port), host)
    await once(other, 'listening')
    try {
      expect(await start(address)).toBe(
        `another process is using ${address}; stop it, or choose another address or port with --my-ip or --listen.`,
      )
    } finally {
      other.close()
    }
  })

  it('reports that the address is not local, and suggests a fix', async () => {
    // 192.0.2.1 is reserved for documentation, so it cannot be an address of this machine.
    expect(await start('192.0.2.1')).toBe(
      'cannot listen on 192.0.2.1:50051: this machine has no such address; --listen needs a local address.',
    )
  })

  it('reports an unknown host', async () => {
    expect(await start('no-such-host.invalid')).toBe('cannot listen on no-such-host.invalid:50051: unknown host.')
  })
})

describe('nodes started with different --node-ips lists', () => {
  it('log both lists, and form a cluster only once the lists agree', async () => {
    const addresses = await freeAddresses(3)
    const [first = '', second = '', third = ''] = addresses
    const directory = mkdtempSync(join(tmpdir(), 'decree-lists-'))
    const launch = (address: string) => ({
      prefix: [],
      options: address === second ? ['--data-dir', join(directory, 'second')] : [],
    })
    const right = new ProcessCluster(addresses, launch)
    const wrong = new ProcessCluster([first, second], launch)
    try {
      right.start(first)
      right.start(third)
      wrong.start(second)
      const both = [first, second].sort().join(' ')
      const all = [...addresses].sort().join(' ')
      const rule = 'all nodes of a new cluster need the same list.'
      await waitFor('the second node’s log message', () =>
        wrong.output(second).includes(`was started with --node-ips ${all}, but this node with ${both}; ${rule}`),
      )
      await waitFor('the first node’s log message', () =>
        right
          .output(first)
          .includes(`${second} was started with --node-ips ${both}, but this node with ${all}; ${rule}`),
      )
      for (const address of addresses) {
        // The third node may not be listening yet.
        const { role } = await waitFor(`${address} to answer`, () => statusOf(address, false))
        expect(role).toBe('forming')
      }
      expect(await wrong.kill(second, 'SIGTERM')).toBe(0)
      right.start(second)
      await leaderOf(addresses)
      expect((await statusOf(third, false)).members).toHaveLength(3)
      expect([...right.strays, ...wrong.strays]).toEqual([])
    } finally {
      await Promise.all([right.stop(), wrong.stop()])
      rmSync(directory, { recursive: true })
    }
  })
})
