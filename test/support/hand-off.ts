import type { Admin } from '../../client/admin.ts'
import { statusOf } from './status.ts'
import { waitFor } from './wait.ts'

/**
 * Makes a node the leader, even if it has just been restarted. Until the leader has reached the new process, a handoff can
 * be lost. An idle leader would then reject that successor for longer than a test waits.
 */
export async function makeLeader(admin: Admin, to: string): Promise<void> {
  await waitFor(`${to} to know the leader`, async () => (await statusOf(to, false)).leader !== '')
  await waitFor(`${to} to lead`, () => admin.handOff({ to }))
}
