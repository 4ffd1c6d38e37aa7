import type { Database } from '../../client/index.ts'
import { PATIENT } from './patience.ts'
import { waitFor } from './wait.ts'

const FILL = 'for n in range(1000) { put key("cache", $part, n) 1 ttl max(1, $at - now()); }'
/** A key is invisible this long after its expiry time, measured with `now()`. */
const OVERDUE_MS = 100

/**
 * Lets `thousands` thousand keys under `cache/` expire together. `program` writes the keys that expire just after them,
 * with `ttl ms`. Resolves as soon as all those keys must be invisible.
 */
export async function expireBehindBacklog(db: Database, thousands: number, program: string): Promise<void> {
  const nowMs = async () => (await db.run<number>('return now();', {}, PATIENT)).value
  const at = (await nowMs()) + 60 * thousands
  for (let part = 0; part < thousands; part += 1) await db.run(FILL, { part, at }, PATIENT)
  const text = `ms = max(1, $at + 1 - now()); ${program} return now() + ms;`
  const { value: expiresMs } = await db.run<number>(text, { at }, PATIENT)
  await waitFor('the expiry time', async () => (await nowMs()) >= expiresMs + OVERDUE_MS)
}
