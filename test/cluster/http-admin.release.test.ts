import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { withCluster } from '../support/cluster.ts'
import { CLIENT, run } from '../support/commands.ts'
import { caller, eventsOf, type HttpCluster, startHttpCluster } from '../support/http-cluster.ts'
import { waitFor } from '../support/wait.ts'

describe('administration over HTTP', () => {
  let served: HttpCluster
  let ask: ReturnType<typeof caller>['ask']
  let open: ReturnType<typeof caller>['open']

  /** Repeats an admin request until the response has the status `done`, and returns the response body. */
  const done = (method: string, path: string, body?: object) =>
    waitFor(
      `${method} ${path}`,
      async () => {
        const response = await ask(method, path, body)
        expect(response).toMatchObject({ status: 200, body: { status: expect.stringMatching(/^(done|waiting)$/) } })
        return response.body.status === 'done' ? response.body : undefined
      },
      60_000,
    )

  beforeAll(async () => {
    served = await startHttpCluster(2)
    ;({ ask, open } = caller(served.http[0] ?? ''))
  }, 90_000)

  afterAll(() => served.cluster.stop())

  it('reports the cluster status', async () => {
    const { status, body } = await ask('GET', '/v1/status')
    expect({ status, body }).toMatchObject({ status: 200, body: { healthy: true, up: 2, members: 2 } })
    const { stdout } = await run(CLIENT, ['--server-ip', served.cluster.addresses[0] ?? '', 'status', '--json'])
    expect(Object.keys(body)).toEqual(Object.keys(JSON.parse(stdout)))
  })

  it('polls the nodes once per second, and shares the result among all subscribers', async () => {
    const streams = await Promise.all([0, 1, 2].map(async () => eventsOf(await open('GET', '/v1/top'))))
    const received = streams.map(async (events) => {
      const lines: string[] = []
      for await (const event of events) if (lines.push(event) === 4) break
      return lines
    })
    const [first, ...others] = await Promise.all(received)
    expect(JSON.parse(first?.[3]?.replace(/^data: /, '') ?? '')).toMatchObject({
      up: 2,
      committed: expect.any(Number),
      programs: expect.any(Array),
    })
    // All clients should receive the same events, because the server polls the cluster once for all of them. Separate
    // polls would report different rates and memory usage. Allow one of the four events to differ, because a client
    // that connects late may miss the first event.
    for (const lines of others) expect(first?.filter((line) => lines.includes(line)).length).toBeGreaterThanOrEqual(3)
  })

  it('adds a member, hands off leadership, and removes a member', async () => {
    const { cluster } = served
    const [added = ''] = await freeAddresses(1)
    expect(await ask('POST', '/v1/members', { address: added })).toMatchObject({
      status: 409,
      body: { code: 'refused', detail: expect.stringContaining('cannot be reached') },
    })
    cluster.start(added, { nodeIps: [...cluster.addresses, added] })
    await waitFor('the new node', () => cluster.output(added).includes('listening'), 60_000)
    expect(await done('POST', '/v1/members', { address: added })).toMatchObject({ tolerates: 1 })

    const handed = await ask('POST', '/v1/handoff', { to: added })
    expect(handed).toMatchObject({ status: 200, body: { leader: added } })
    const away = await ask('POST', '/v1/handoff')
    expect(away).toMatchObject({ status: 200, body: { from: expect.any(String), leader: expect.any(String) } })
    expect(await ask('POST', '/v1/handoff', { to: '127.0.0.1:1' })).toMatchObject({
      status: 409,
      body: { code: 'refused' },
    })

    const path = `/v1/members/${encodeURIComponent(added)}`
    expect(await ask('DELETE', path)).toMatchObject({
      status: 409,
      body: { code: 'needs_confirmation', detail: expect.stringContaining('the cluster stops as soon as') },
    })
    expect(await done('DELETE', `${path}?confirmed=true`)).toMatchObject({ members: [...cluster.addresses].sort() })
    expect(await ask('DELETE', '/v1/members/a,b')).toMatchObject({ status: 400, body: { code: 'invalid_argument' } })
  }, 180_000)

  it('serves a backup that can be restored', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'decree-http-backup-'))
    const numbers = Array.from({ length: 500 }, (_, n) => n)
    const run500 = { program: 'for n in $numbers { put ("k/" + str(n)) n; }', parameters: { numbers } }
    expect(await ask('POST', '/v1/run?timeoutMs=30000', run500)).toMatchObject({ status: 200 })
    const response = await open('GET', '/v1/backup?timeoutMs=30000')
    expect(response.headers.get('content-disposition')).toMatch(/^attachment; filename="decree-[\dT-]+\.gz"$/)
    const file = join(directory, 'backup.gz')
    writeFileSync(file, Buffer.from(await response.arrayBuffer()))
    await withCluster(
      [],
      async ({ addresses }, db) => {
        const restored = await run(CLIENT, ['--server-ip', addresses[0] ?? '', 'restore', file])
        expect(restored).toMatchObject({ status: 0, stdout: expect.stringContaining('500 entries restored') })
        expect(await db.get('k/499')).toBe(499)
      },
      1,
    )
    rmSync(directory, { recursive: true })
  }, 120_000)

  it('lets a node shut down while event streams are open', async () => {
    const { cluster, http } = served
    const [, address = ''] = cluster.addresses
    const events = eventsOf(await caller(http[1] ?? '').open('GET', '/v1/top'))
    await events.next()
    const beganMs = performance.now()
    expect(await cluster.kill(address, 'SIGTERM')).toBe(0)
    expect(performance.now() - beganMs).toBeLessThan(20_000)
    await expect(events.next()).rejects.toThrow()
  })

  it('reports the loss of the majority in the first event that shows a killed node', async () => {
    expect.assertions(1)
    const { cluster } = served
    const [, address = ''] = cluster.addresses
    cluster.start(address)
    let isComplete = false
    for await (const event of eventsOf(await open('GET', '/v1/top'))) {
      const top = JSON.parse(event.replace(/^data: /, ''))
      const isLost = top.nodes.some(({ reached }: { readonly reached: boolean }) => !reached)
      if (!isComplete && top.up === 2) {
        isComplete = true
        await cluster.kill(address)
      } else if (isComplete && isLost) {
        expect(top).toMatchObject({ up: 1, summary: expect.stringContaining('no majority') })
        return
      }
    }
  })
})
