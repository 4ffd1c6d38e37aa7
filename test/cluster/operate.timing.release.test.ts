import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { VARIABLES } from '../../client/environment.ts'
import { nearestName } from '../../lang/diagnostics/suggestion.ts'
import { parseSettings } from '../../node/settings/index.ts'
import { SETTING_NAMES, variableOf } from '../../node/settings/table.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { STABLE_LEADER_OPTIONS, withCluster } from '../support/cluster.ts'
import { leaderOf, statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

const SERVER = fileURLToPath(new URL('../../dist/node/main.js', import.meta.url))
const CLIENT = fileURLToPath(new URL('../../dist/client/main.js', import.meta.url))

describe('the settings of a server process', () => {
  let directory: string

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'decree-operate-'))
  })

  afterEach(() => rmSync(directory, { recursive: true }))

  it('combine flags, environment variables and the config file', async () => {
    const [address = ''] = await freeAddresses(1)
    const file = join(directory, 'decree.json')
    writeFileSync(file, JSON.stringify({ 'node-ips': [address], 'log-format': 'json', 'data-dir': 'of-the-file' }))
    const env = { ...process.env, DECREE_MY_IP: address, DECREE_CONFIG: file, DECREE_DATA_DIR: 'x', DECREE_OTHER: '1' }
    const server = spawn(process.execPath, [SERVER, '--data-dir', 'here'], { cwd: directory, env })
    let said = ''
    server.stdout.on('data', (data: Buffer) => (said += String(data)))
    await waitFor('the server', () => said.includes('"listening"'))
    server.kill('SIGTERM')
    expect(await once(server, 'close')).toEqual([0, null])
    const lines = said
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as { readonly msg: string; readonly level: number })
    expect(lines[0]).toMatchObject({ level: 30, msg: 'starting', node: address, data: 'here' })
    expect(lines[1]).toMatchObject({
      level: 40,
      msg: expect.stringMatching(/^DECREE_OTHER in the environment is not a setting/),
    })
    expect(lines.map(({ msg }) => msg)).toEqual(expect.arrayContaining(['listening', 'stopping: SIGTERM', 'stopped']))
  })

  it('cause exit status 2, a one-line error and no log output if they are invalid', async () => {
    const said = (args: readonly string[], env: Readonly<Record<string, string>> = {}) => {
      const { status, stdout, stderr } = spawnSync(process.execPath, [SERVER, ...args], {
        cwd: directory,
        env: { ...process.env, ...env },
        encoding: 'utf8',
      })
      expect({ status, stdout }).toEqual({ status: 2, stdout: '' })
      expect(stderr.trim().split('\n')).toHaveLength(1)
      return stderr
    }
    const base = ['--my-ip', '127.0.0.1', '--node-ips', '127.0.0.1']
    expect(said([...base, '--rotate', 'never'])).toMatch(/^error: --rotate: use a time/)
    expect(said(base, { DECREE_ROTAET: '5s' })).toMatch(/did you mean DECREE_ROTATE\?/)
    expect(said([...base, '--config', 'nowhere.json'])).toMatch(/nowhere\.json cannot be read/)
    writeFileSync(join(directory, 'broken.json'), '{"rotate": "5s"\n"memory": true}')
    expect(said([...base, '--config', 'broken.json'])).toMatch(/broken\.json is not valid JSON/)
  })

  it('are not confused with the client’s environment variables', () => {
    const ofServers = [...SETTING_NAMES, 'config'].map(variableOf)
    const ofClients = Object.values(VARIABLES)
    // Exclude the environment variables that servers and clients share.
    const others = ofServers.filter((name) => !ofClients.includes(name as never))
    for (const name of others) expect(nearestName(name, ofClients)).toBeUndefined()
    const environment = Object.fromEntries(ofClients.map((name) => [name, 'x']))
    expect(parseSettings(['--my-ip', 'a', '--node-ips', 'a'], environment).warnings).toEqual([])
  })
})

describe('client status of a running cluster', () => {
  it("reports each node's state, and exits with status 1 if the cluster cannot run programs", () =>
    withCluster(STABLE_LEADER_OPTIONS, async (cluster, db) => {
      await db.put('k', 'v')
      const [first = '', second = '', third = ''] = cluster.addresses
      const ask = (...options: string[]) => {
        const args = [CLIENT, '--server-ip', first, 'status', ...options]
        return spawnSync(process.execPath, args, { encoding: 'utf8' })
      }
      const all = await waitFor('equal states', () => {
        const asked = ask('--hash')
        return asked.stdout.includes('hold the same state') && asked
      })
      expect(all.status).toBe(0)
      const leader = await leaderOf(cluster.addresses)
      expect(all.stdout).toContain(`3 of 3 nodes are up, ${leader} leads`)
      for (const address of cluster.addresses) expect(all.stdout).toContain(address)

      await cluster.kill(third)
      const two = await waitFor('a leader', () => {
        const asked = ask('--json')
        return asked.status === 0 && (JSON.parse(asked.stdout) as { nodes: unknown[] })
      })
      expect(two).toMatchObject({ healthy: true, up: 2, members: 3, states: 'not asked' })
      expect(two.nodes).toContainEqual({ address: third, reached: false, why: 'connection refused' })

      await cluster.kill(second)
      const one = ask()
      expect(one.status).toBe(1)
      expect(one.stdout).toContain('1 of 3 nodes is up: no majority')
      // These commands need a leader. Instead of waiting for one, they must fail with the "no majority" error.
      for (const words of [['token', 'list'], ['handoff'], ['member', 'remove', third]]) {
        const beganMs = performance.now()
        const { stderr } = spawnSync(process.execPath, [CLIENT, '--server-ip', first, ...words], { encoding: 'utf8' })
        expect(stderr).toBe('error: 1 of 3 nodes is up: no majority, so no programs can run.\n')
        expect(performance.now() - beganMs).toBeLessThan(10_000)
      }
    }))

  it('reports what the nodes store, and which unreachable node tombstones are kept for', () =>
    withCluster(STABLE_LEADER_OPTIONS, async (cluster, db) => {
      const [first = '', second = '', third = ''] = cluster.addresses
      const keys = Array.from({ length: 20 }, (_, n) => `k${n}`)
      for (const key of keys) await db.put(key, 'x'.repeat(50_000))
      const held = async () => {
        const all = await Promise.all([first, second, third].map((address) => statusOf(address, false)))
        return all.map((status) => status.held)
      }
      const full = await waitFor('all nodes to report their usage', async () => {
        const all = await held()
        return all.every((one) => one?.entries === keys.length && one.usedBytes > 1_000_000) && all
      })
      for (const one of full) expect(one?.memoryBytes).toBeGreaterThan(10_000_000)
      // A tombstone is dropped as soon as all nodes have received the deletion.
      await db.delete('k0')
      await waitFor('the tombstone to be dropped', async () =>
        (await held()).every((one) => one?.entries === keys.length - 1 && one.tombstones === 0),
      )

      const leader = await leaderOf(cluster.addresses)
      const gone = cluster.addresses.find((address) => address !== leader) ?? ''
      await cluster.kill(gone)
      for (const key of keys.slice(1, 6)) await db.delete(key)
      const notice = await waitFor('the tombstone notice', () => {
        const args = [CLIENT, '--server-ip', leader, 'status']
        const { stdout } = spawnSync(process.execPath, args, { encoding: 'utf8' })
        return stdout.split('\n').find((line) => line.includes('tombstones are kept'))
      })
      expect(notice).toMatch(
        / has been unreachable since \S+Z: 5 tombstones are kept for it for another 60 minutes at most$/,
      )
      expect(notice).toContain(gone)
      cluster.start(gone)
      await waitFor('no tombstones', async () => (await held()).every((one) => one?.tombstones === 0))
    }))
})
