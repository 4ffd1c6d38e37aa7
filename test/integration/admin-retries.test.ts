import { expect, it, onTestFinished, vi } from 'vitest'
import { callLeader, LeaderClient } from '../../client/admin/leader-client.ts'
import { sendToLeader } from '../../client/admin/modules/transports.ts'
import { administer } from '../../client/admin.ts'
import type { ChangeMembersRequest } from '../../proto/gen/decree/v1/store.ts'
import { PLAIN_CREDENTIALS } from '../../proto/transport/channel.ts'
import { startWithFrontends } from '../support/frontends.ts'
import { statusOf } from '../support/status.ts'

async function start() {
  const node = await startWithFrontends()
  onTestFinished(node.stop)
  return node
}

/** Runs a command, and returns a function that sends one of its requests again, by default the last. */
async function retryOf(command: () => Promise<unknown>, position = -1) {
  const spy = vi.spyOn(LeaderClient.prototype, 'attempt')
  await command()
  const leader = spy.mock.contexts.at(position) as LeaderClient
  const [call] = spy.mock.calls.at(position)!
  spy.mockRestore()
  return () => leader.attempt(call).finally(() => leader.close())
}

it('a retried token change succeeds without undoing a later one', async () => {
  const { address, admin } = await start()
  const { secret } = await admin.tokens.add({ name: 'ops', admin: true })
  const { tokens } = administer({ servers: address, token: secret })
  const add = await retryOf(() => tokens.add({ name: 'app', read: ['a'] }))
  const update = await retryOf(() => tokens.update('app', { read: [''] }))
  await tokens.update('app', { read: ['a'] })
  expect(await update()).toMatchObject({ tokens: [{}, { read: ['a'] }] })
  const revoke = await retryOf(() => tokens.revoke('app'))
  expect(await add()).toMatchObject({ tokens: [{ name: 'ops' }] })
  await tokens.add({ name: 'app' })
  expect(await revoke()).toMatchObject({ tokens: [{}, { name: 'app' }] })
})

it('a retried first deployment does not undo the removal', async () => {
  const { modules } = (await start()).admin
  const source = 'module m; export program f() {}'
  // The last request lists the indexes.
  const deploy = await retryOf(() => modules.deploy(source), -2)
  await modules.remove('m')
  expect(await modules.list()).toEqual([])
  expect(await deploy()).toMatchObject({ modules: [{ name: 'm' }] })
  expect(await modules.deploy(source)).toMatchObject({ previousHash: null })
})

it('a first deployment that arrives late does not undo a removal', async () => {
  const { address, admin } = await start()
  await admin.modules.deploy('module m; export program f() {}')
  const access = { servers: [address], credentials: PLAIN_CREDENTIALS }
  const [module] = (await sendToLeader(access, { type: 'get', name: 'm' })).modules
  await admin.modules.remove('m')
  const late = { type: 'deploy', module, expectedHash: '', unchangedSince: 0 } as const
  await expect(sendToLeader(access, late)).rejects.toThrow('in the meantime')
})

it('a retried addition of a member does not undo its cancellation', async () => {
  const { address } = await start()
  const other = await start()
  const access = { servers: [address], credentials: PLAIN_CREDENTIALS }
  const send = (request: Partial<ChangeMembersRequest>) =>
    callLeader(access, 10_000, (client, ...rest) =>
      client.changeMembers({ add: undefined, replaces: '', remove: '', ...request }, ...rest),
    )
  const addition = {
    add: (await statusOf(other.address, false)).members[0],
    unchangedSince: (await statusOf(address, false)).membersVersion,
  }
  await send(addition)
  await send({ remove: other.address })
  await expect(send(addition)).rejects.toThrow('in the meantime')
})
