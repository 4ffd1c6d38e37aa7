import { PassThrough } from 'node:stream'
import { text as readAll } from 'node:stream/consumers'
import { credentials } from '@grpc/grpc-js'
import { describe, expect, it } from 'vitest'
import { clientCommand } from '../../client/cli/command.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { VERSION } from '../../node/shared/version.ts'
import { AdminClient, type ChangeMembersResponse, type MemberStatus } from '../../proto/gen/decree/v1/store.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { withCluster } from '../support/cluster.ts'
import { Load } from '../support/load.ts'
import { leaderOf, statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'
import { member, startNew } from './members.ts'

/** The timeout for tests that start many processes. On a busy machine, each process takes seconds to start. */
const SLOW_MS = 240_000

async function membersOf(address: string): Promise<readonly string[]> {
  return (await statusOf(address, false)).members.map((each) => each.address).sort()
}

/** Asks the leader to add a node, without waiting for the change to complete. */
async function beginToAdd(addresses: readonly string[], add: MemberStatus): Promise<void> {
  await waitFor('the change to begin', async () => {
    const client = new AdminClient(await leaderOf(addresses), credentials.createInsecure())
    const { why, temporary } = await new Promise<ChangeMembersResponse>((resolve, reject) => {
      client.changeMembers({ add, replaces: '', remove: '' }, (error, response) => {
        if (error === null) resolve(response)
        else reject(error)
      })
    }).finally(() => client.close())
    // Retry after a temporary failure, because the leader may have changed since we looked it up.
    if (!temporary) expect(why).toBe('')
    return !temporary
  })
}

/** Runs the client in this process, on a simulated terminal that receives `input`. */
async function onTerminal(args: readonly string[], input: string) {
  const terminal = () => Object.assign(new PassThrough(), { isTTY: true })
  const stdin = terminal()
  const stdout = terminal()
  const stderr = terminal()
  stdin.write(input)
  const status = await clientCommand(args, { stdin, stdout, stderr })
  stdout.end()
  stderr.end()
  return { status, stdout: await readAll(stdout), stderr: await readAll(stderr) }
}

describe('client member', () => {
  it(
    'replaces a member with a node that has already begun to join',
    () =>
      withCluster([], async (cluster) => {
        const [old = '', ...others] = cluster.addresses
        const [added = ''] = await freeAddresses(1)
        await startNew(cluster, added)
        // The join takes a while, because the new node waits for this member's data file.
        await cluster.kill(old)
        await beginToAdd(others, { id: (await statusOf(added, false)).id, address: added })
        expect(await member(cluster, 'replace', old, added)).toMatchObject({ status: 0, stderr: '' })
        expect(await membersOf(await leaderOf([...others, added]))).toEqual([...others, added].sort())
      }),
    SLOW_MS,
  )

  it(
    'removes the leader, which exits with status 2, and does so again if restarted',
    () =>
      withCluster(['--rotate', 'off'], async (cluster, db) => {
        const [added = ''] = await freeAddresses(1)
        await startNew(cluster, added)
        expect(await member(cluster, 'add', added)).toMatchObject({ status: 0 })
        const load = new Load(db)
        await load.progress(20)
        const leader = await leaderOf(cluster.addresses)
        expect(await member(cluster, 'remove', leader)).toMatchObject({ status: 0, stderr: '' })
        await load.progress(20)
        await load.verify()
        const goodbye = `${leader} exited unexpectedly: exit status 2`
        await waitFor('the removed node to exit', () => cluster.strays.includes(goodbye))

        cluster.start(leader)
        await waitFor('it to exit again', () => cluster.strays.filter((stray) => stray === goodbye).length === 2)
        const others = [...cluster.addresses, added].filter((address) => address !== leader).sort()
        expect(cluster.output(leader)).toMatch(
          new RegExp(
            `this node was removed from the cluster of ${others.join(', ')} at \\S+Z. To rejoin, delete its data directory and start it with --join.\\s*$`,
          ),
        )
        cluster.loseDisk(leader)
        cluster.start(leader, { options: ['--join'] })
        await waitFor('the node to rejoin', async () => (await membersOf(added)).includes(leader))
      }),
    SLOW_MS,
  )

  it('server --join forms a cluster, and restores fault tolerance after a node loses its disk', () =>
    withCluster(['--join'], async (cluster, db) => {
      await db.put('a', 1)
      const [lost = '', other = '', last = ''] = cluster.addresses
      const { id: before } = await statusOf(lost, false)
      await cluster.kill(lost)
      cluster.loseDisk(lost)
      cluster.start(lost)
      await waitFor('the new node to be a member', async () => {
        const { id, members, membersSettled, change } = await statusOf(last, false)
        const present = members.find(({ address }) => address === lost)
        return id !== '' && present !== undefined && present.id !== before && membersSettled && change === undefined
      })
      await cluster.kill(other)
      await db.put('a', 2)
      expect(await db.get('a')).toBe(2)
    }))

  it('without --join, a node that lost its disk logs both recovery options and waits for member replace', () =>
    withCluster([], async (cluster, db) => {
      const [lost = '', other = ''] = cluster.addresses
      const { id } = await statusOf(lost, false)
      await cluster.kill(lost)
      cluster.loseDisk(lost)
      cluster.start(lost)
      await waitFor('the recovery instructions', () =>
        cluster
          .output(lost)
          .includes(
            `this node has no data, but ${lost} is already a member of the cluster, as node ${id}. If the data still exists, start the node on it. If it is lost, start the node with --join, or run \`decree-client member replace ${lost}\`.`,
          ),
      )
      expect((await member(cluster, 'list')).stdout).toMatch(/down: a new, empty node is running at this address/)
      expect(await member(cluster, 'add', lost)).toMatchObject({
        status: 1,
        stderr: `error: ${lost} is already a member, as node ${id}. If that node has lost its disk, run \`decree-client member replace ${lost}\`.\n`,
      })
      expect(await member(cluster, 'replace', lost)).toMatchObject({
        status: 0,
        stdout: `the new node at ${lost} is a member now; the cluster of 3 tolerates 1 failure\n`,
      })
      expect(await member(cluster, 'replace', lost)).toMatchObject({
        status: 0,
        stdout: expect.stringContaining(`${lost} is already a member, as node `),
      })
      await cluster.kill(other)
      await db.put('a', 1)
    }))

  it('replaces a member with a node at another address', () =>
    withCluster([], async (cluster, db) => {
      const [old = ''] = cluster.addresses
      const [by = ''] = await freeAddresses(1)
      const load = new Load(db)
      await startNew(cluster, by)
      expect(await member(cluster, 'replace', old, by)).toMatchObject({
        status: 0,
        stdout: `${by} has replaced ${old}; the cluster of 3 tolerates 1 failure\n`,
      })
      expect(await membersOf(by)).toEqual([by, ...cluster.addresses.slice(1)].sort())
      await load.progress(20)
      await load.verify()
    }))

  it('records the new address of a member that has moved with its disk', () =>
    withCluster([], async (cluster, db) => {
      const [old = '', other = '', last = ''] = cluster.addresses
      const [moved = ''] = await freeAddresses(1)
      const { id } = await statusOf(old, false)
      await cluster.kill(old)
      cluster.start(moved, { nodeIps: [moved, other, last], dataOf: old })
      await waitFor('the new address', async () => (await membersOf(last)).includes(moved))
      expect(await membersOf(last)).toEqual([moved, other, last].sort())
      expect((await statusOf(moved, false)).id).toBe(id)
      await cluster.kill(other)
      await db.put('a', 1)
    }))

  it('rejects impossible changes and explains why', () =>
    withCluster([], async (cluster) => {
      const [first = '', second = '', third = ''] = cluster.addresses
      const [absent = '', stranger = ''] = await freeAddresses(2)
      const refused = async (why: string, ...args: readonly string[]) =>
        expect(await member(cluster, ...args)).toMatchObject({ status: 1, stdout: '', stderr: `error: ${why}\n` })

      const start = (address: string) =>
        `\`decree-server --my-ip ${address} --node-ips ${[...cluster.addresses, address].sort().join(' ')}\``
      const unreachable = `${absent} cannot be reached: connection refused. Start the new node there first: ${start(absent)}.`
      await refused(unreachable, 'add', absent)
      await refused(unreachable, 'replace', first, absent)
      await refused(
        `${absent} is not a member of this cluster. Its members are ${cluster.addresses.join(', ')}.`,
        'remove',
        absent,
      )

      cluster.start(stranger, { nodeIps: [stranger] })
      await leaderOf([stranger])
      await refused(
        `${stranger} belongs to another cluster, with the members ${stranger}. Stop it, delete its data directory, and start it again: ${start(stranger)}.`,
        'add',
        stranger,
      )

      await cluster.kill(third)
      const majority = `without ${second}, the cluster would have no majority, because ${third} is down. Start or replace it first.`
      // The leader will refuse to remove `second` only once it knows that `third` is down. Either survivor may be the
      // leader, so wait until both have noticed.
      await waitFor('both survivors to notice the failure', async () => {
        const reports = await Promise.all([first, second].map((address) => statusOf(address)))
        const silences = reports.map(({ peers }) => peers.find(({ address }) => address === third)?.silentMs)
        return silences.every((silentMs) => (silentMs ?? Number.POSITIVE_INFINITY) > 1_000)
      })
      await refused(majority, 'remove', second, '--yes')
      // The dead node provides no redundancy, so removing it needs no confirmation.
      expect(await member(cluster, 'remove', third)).toMatchObject({
        status: 0,
        stdout: `${third} is not a member any more; the cluster of 2 tolerates no failure\n`,
      })
      const { members, ...list } = JSON.parse((await member(cluster, 'list', '--json')).stdout) as { members: unknown }
      expect(list).toMatchObject({ healthy: true, tolerates: 0 })
      expect(members).toMatchObject([first, second].map((address) => ({ address, detail: null, version: VERSION })))
    }))

  it('resumes watching or cancels a change in progress, and rejects concurrent changes', () =>
    withCluster([], async (cluster) => {
      const [added = '', other = ''] = await freeAddresses(2)
      await Promise.all([startNew(cluster, added), startNew(cluster, other)])
      // The new node crashes after reporting its id, but before it learns of the membership change.
      const { id } = await statusOf(added, false)
      await cluster.kill(added)
      await beginToAdd(cluster.addresses, { id, address: added })
      await waitFor('the change', async () => (await member(cluster, 'list')).stdout.includes('joining'))

      const progress = `${added} is being added: unreachable: connection refused`
      expect(await member(cluster, 'add', added, '--timeout', '500ms')).toMatchObject({
        status: 1,
        stdout: '',
        stderr: `error: no progress for 0.5 s: ${progress}. The change is still in progress. Repeat the command to watch it, or cancel it with \`decree-client member remove ${added}\`.\n`,
      })
      expect(await member(cluster, 'add', other)).toMatchObject({
        status: 1,
        stderr: `error: another change is in progress: ${added} is being added. Wait until it is done, or cancel it with \`decree-client member remove ${added}\`.\n`,
      })
      const { stdout } = await runClient(['--server-ip', cluster.addresses.join(), 'status'])
      expect(stdout).toContain(`\n${added} is being added (unreachable: connection refused)\n`)

      expect(await member(cluster, 'remove', added)).toMatchObject({
        status: 0,
        stdout: `${added} is no longer being added; the cluster of 3 tolerates 1 failure\n`,
      })
      await beginToAdd(cluster.addresses, { id, address: added })
      await startNew(cluster, added)
      expect(await member(cluster, 'add', added)).toMatchObject({
        status: 0,
        stdout: expect.stringMatching(/; the cluster of 4 tolerates 1 failure\n$/),
      })
    }))

  it('makes a removed node exit even if the leader has no other follower', () =>
    withCluster(
      ['--rotate', 'off'],
      async (cluster) => {
        const [added = ''] = await freeAddresses(1)
        await startNew(cluster, added)
        expect(await member(cluster, 'add', added)).toMatchObject({ status: 0 })
        expect(await member(cluster, 'remove', added, '--yes')).toMatchObject({ status: 0 })
        await waitFor('the node to exit', () => cluster.strays.includes(`${added} exited unexpectedly: exit status 2`))
      },
      1,
    ))

  it('asks for confirmation if a removal would leave no fault tolerance', () =>
    withCluster([], async (cluster) => {
      const [first = '', second = '', third = ''] = cluster.addresses
      const warning = `Without ${third}, the cluster stops as soon as one of ${first}, ${second} fails.`
      expect(await member(cluster, 'remove', third)).toMatchObject({
        status: 1,
        stdout: '',
        stderr: `error: ${warning} To remove it anyway, add --yes.\n`,
      })
      const question = `${warning} Remove it? [y/N] `
      const no = await onTerminal(['--server-ip', first, 'member', 'remove', third], '\n')
      expect(no).toEqual({ status: 1, stdout: '', stderr: `${question}error: nothing was changed.\n` })
      const yes = await onTerminal(['--server-ip', first, 'member', 'remove', third], 'y\n')
      expect(yes).toMatchObject({
        status: 0,
        stdout: `${third} is not a member any more; the cluster of 2 tolerates no failure\n`,
      })
      // Any progress messages stay on one line, which is erased at the end. A quick removal shows none.
      expect(yes.stderr).not.toContain('\n')
      const [prompt, ...updates] = yes.stderr.split('\r\u001b[K')
      expect([prompt, updates.at(-1) ?? '']).toEqual([question, ''])

      const only = `Without ${second}, ${first} is the only member, and has the only copy of the data.`
      expect(await member(cluster, 'remove', second, '--json')).toMatchObject({
        status: 1,
        stdout: `${JSON.stringify({ status: 'refused', why: `${only} To remove it anyway, add --yes.` })}\n`,
      })
      expect(await member(cluster, 'remove', second, '--yes')).toMatchObject({ status: 0 })
      expect(await member(cluster, 'remove', first)).toMatchObject({
        status: 1,
        stderr: `error: ${first} is the only member. Add another one first.\n`,
      })
    }))
})
