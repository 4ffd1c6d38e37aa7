import { expect, it } from 'vitest'
import { STABLE_LEADER_OPTIONS, withCluster } from '../support/cluster.ts'
import { CLIENT, run } from '../support/commands.ts'
import { leaderOf, leaders } from '../support/status.ts'

it('client handoff transfers leadership to a given member, or to any member, without failing calls', () =>
  withCluster(STABLE_LEADER_OPTIONS, async (cluster, db) => {
    const handOff = (...args: readonly string[]) =>
      run(CLIENT, ['--server-ip', cluster.addresses.join(), 'handoff', ...args])
    let isOver = false
    const load = (async () => {
      while (!isOver) await db.run('put "n" get "n" + $by;', { by: 1 })
    })()
    const first = await leaderOf(cluster.addresses)
    const [second = '', third = ''] = cluster.addresses.filter((address) => address !== first)

    expect(await handOff(second)).toMatchObject({
      status: 0,
      stdout: expect.stringContaining(`${second} is now the leader; `),
    })
    // The command returns as soon as the old leader has stepped down. The new leader may still be writing to disk, so
    // wait for it to take over.
    expect(await leaderOf(cluster.addresses)).toBe(second)
    expect(await handOff(second)).toMatchObject({ status: 0, stdout: `${second} is already the leader\n` })
    const { status, stdout } = await handOff('--json')
    const { leader, ...rest } = JSON.parse(stdout) as { leader: string }
    expect([status, rest]).toEqual([0, { status: 'done', from: second, why: null }])
    expect([first, third]).toContain(leader)
    expect(await leaderOf(cluster.addresses)).toBe(leader)

    const stranger = '127.0.0.1:9'
    const refused = await handOff(stranger)
    expect(refused).toMatchObject({ status: 1, stdout: '' })
    expect(refused.stderr).toBe(
      `error: ${stranger} is not a member of this cluster. Its members are ${[...cluster.addresses].sort().join(', ')}.\n`,
    )
    isOver = true
    await load

    const gone = leader === first ? third : first
    await cluster.kill(gone)
    expect(await handOff(gone)).toMatchObject({
      status: 1,
      stderr: `error: ${gone} cannot take over now: it is unreachable, behind the others, or slow. See \`decree-client status\`.\n`,
    })
    expect(await leaders(cluster.addresses)).toEqual([leader])
  }))
