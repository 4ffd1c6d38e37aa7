import { credentials } from '@grpc/grpc-js'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { KVClient } from '../../proto/gen/client.ts'
import { ClientFrame, ServerFrame, StoreClient, StoreService } from '../../proto/gen/decree/v1/store.ts'
import { ProcessCluster, STABLE_LEADER_OPTIONS } from '../support/cluster.ts'
import { CLIENT, run } from '../support/commands.ts'
import { connect } from '../support/patience.ts'
import { stream } from '../support/raw.ts'
import { commonState, statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

describe('in a running cluster', () => {
  let cluster: ProcessCluster

  // Followers forward requests to the leader, so any node can serve any request.
  beforeAll(async () => {
    cluster = await ProcessCluster.start(3, [...STABLE_LEADER_OPTIONS, '--forward'])
    await write()
  })

  afterAll(() => cluster?.stop())

  /** Returns the slot, the revision, and the hash of all entries and sessions, once all nodes agree. */
  const state = async () => {
    const { slot, hash } = await waitFor('equal states', () => commonState(cluster.addresses))
    const { revision } = await statusOf(cluster.addresses[0] ?? '', false)
    return { slot, hash, revision }
  }

  /**
   * Writes a key through a new client and returns the resulting cluster state. Waits until the nodes have merged the
   * write into their stores, which happens shortly after the client gets its response.
   */
  const write = async () => {
    const db = await connect({ servers: cluster.addresses })
    const { revision } = await db.put('k', 'v').finally(() => db.close())
    return waitFor('the merge', async () => {
      const after = await state()
      // Accept later revisions too. On a busy machine, the client may resend the request that opens its session. If the
      // duplicate is executed after the write, it uses up another revision.
      return after.revision >= Number(revision) ? after : undefined
    })
  }

  const everywhere = async (ask: (address: string) => Promise<unknown>) => {
    for (const address of cluster.addresses) await ask(address)
  }

  const byLibrary = async (address: string) => {
    const db = await connect(address)
    try {
      expect(await db.get('k')).toBe('v')
      expect(await db.run('return exists "put";')).toMatchObject({ value: false })
      expect(await db.transact((tx) => tx.get('k'))).toBe('v')
      for await (const { value } of db.scan('')) expect(value).toBe('v')
    } finally {
      await db.close()
    }
  }

  const byCommand = async (address: string) => {
    const { status, stdout } = await run(CLIENT, ['--server-ip', address, '-e', 'get "k";'])
    expect({ status, stdout }).toEqual({ status: 0, stdout: expect.stringContaining('"v"') })
  }

  const byExecute = async (address: string) => {
    const client = new StoreClient(address, credentials.createInsecure())
    const program = { text: 'get "k";', parameters: [] }
    const answer = new Promise((resolve, reject) => {
      client.execute({ program, timeoutMs: 5_000, requestId: 'mine' }, (error, response) => {
        if (error === null) resolve(response.kind?.$case)
        else reject(error)
      })
    })
    expect(await answer.finally(() => client.close())).toBe('committed')
  }

  const byLattiStore = async (address: string) => {
    const client = new KVClient(address, credentials.createInsecure())
    const answer = new Promise((resolve, reject) => {
      client.execute({ id: 7n, timeout: 5_000n, body: 'get "k";' }, (error, response) => {
        if (error === null) resolve(response.result?.$case)
        else reject(error)
      })
    })
    expect(await answer.finally(() => client.close())).toBe('read')
  }

  it.each([
    ['the library', byLibrary],
    ['the command-line client', byCommand],
    ['Execute', byExecute],
    ['LattiStore’s protocol', byLattiStore],
  ])('reads through %s consume no slot or revision, and open no session', async (_, read) => {
    const before = await state()
    await everywhere(read)
    expect(await state()).toEqual(before)
  })

  it('a program that can write is rejected without a session, and has no effect', async () => {
    const before = await state()
    const program = { text: 'if false { put "k" 1; }', parameters: [] }
    const requests = [{ number: 1, timeoutMs: 0, kind: { $case: 'program', value: program } as const }]
    const frame = Buffer.from(
      ClientFrame.encode({ hello: { protocolVersion: 1 }, session: 0, acked: 0, requests }).finish(),
    )
    await everywhere(async (address) => {
      const { frames } = await stream(address, StoreService.session.path, [frame], 1)
      const [response] = frames.flatMap((each) => ServerFrame.decode(each).responses)
      expect(response?.kind).toMatchObject({
        $case: 'failed',
        value: { code: 'protocol_error', message: 'request 1 has no session; open one first.', unknown: false },
      })
    })
    expect(await state()).toEqual(before)
  })

  it('a write advances the slot and the revision, and changes the state hash', async () => {
    const before = await state()
    const after = await write()
    expect(after.slot).toBeGreaterThan(before.slot)
    expect(after.revision).toBeGreaterThan(before.revision)
    expect(after.hash).not.toBe(before.hash)
  })
})
