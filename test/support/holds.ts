// A module with counters, expiry and owners, for the tests of backups and upgrades.
import { expect } from 'vitest'
import type { AdminModules } from '../../client/admin/modules/modules.ts'
import type { Database } from '../../client/index.ts'
import { waitFor } from './wait.ts'

/** Each call of `reserve` leaves one lasting record in its group. Three others expire together, and three with their owner. */
export const HOLDS = `module holds;
key hold("app", "hold", show: int, seat: int): {cents: int};
key cart("app", "cart", show: int): bool;
index byShow of hold(show) count(show) sum(cents);
index byPrice of hold(show, cents) count(show, cents);
export program reserve(show: int) {
  put hold(show, 0) {cents: 7};
  put cart(show) true ttl 50ms;
  for seat in range(1, 4) {
    put hold(show, seat) {cents: 500} ttl 50ms;
    put hold(show, seat + 3) {cents: 900} ttl cart(show);
  }
}
export program totals(show: int): [int] { return [byShow(show).count, byShow(show).sum]; }
`

/** Calls `reserve`, and waits until only the lasting record is left. */
export async function reserveAndExpire(db: Database, show: number): Promise<void> {
  await db.call('holds.reserve', { show })
  await waitFor('the holds to expire', async () => String((await db.call('holds.totals', { show })).value) === '1,7')
}

/** Runs `verify`, which compares the entries and counters with the records. */
export async function verifyHolds(modules: AdminModules): Promise<void> {
  const intact = { state: 'ready', faults: 0, examples: [] }
  expect(await modules.verify(HOLDS)).toMatchObject({ misfits: 0, indexes: [intact, intact] })
}
