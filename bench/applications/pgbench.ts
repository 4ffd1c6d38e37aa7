// PostgreSQL's own client needs much less CPU time than `pg`, which leaves more for the servers.

import { spawnSync } from 'node:child_process'
import { total } from './checks.ts'
import { ACCOUNTS, type TransferMix } from './data.ts'

/** The time to open a connection and prepare its statement, in CPU time and in round trips. pgbench does so serially. */
const SET_UP = { ms: 8, roundTrips: 5 }

/** The same distribution as `transferInputs` in data.ts. */
const scriptOf = ({ hotPercent, firstId }: TransferMix, connections: number) => `\\set n :n + 1
\\set id ${firstId} + :n * ${connections} + :client_id
\\set source random(1, ${ACCOUNTS - 1})
\\set other 1 + (:source + random(0, ${ACCOUNTS - 3})) % ${ACCOUNTS - 1}
\\set target case when random(1, 100) <= ${hotPercent} then ${ACCOUNTS} else :other end
\\set cents random(1, 9)
SELECT transfer(:id, :source, :target, :cents);`

interface Job {
  readonly program: string
  readonly url: string
  readonly connections: number
  readonly seconds: number
  readonly roundTripMs: number
}

/** Calls the function `transfer` on each connection. The rate excludes the first seconds, in which pgbench connects. */
export function runPgbench({ program, url, connections, seconds, roundTripMs }: Job, mix: TransferMix) {
  const setUpSeconds = Math.ceil((connections * (SET_UP.ms + SET_UP.roundTrips * roundTripMs)) / 1_000)
  // The last second may get no progress line.
  const time = setUpSeconds + Math.max(2, Math.ceil(seconds))
  const options = `--no-vacuum --protocol prepared --file - --define n=0 --client ${connections} --time ${time} --progress 1`
  const input = scriptOf(mix, connections)
  const { status, stdout, stderr } = spawnSync(program, [...options.split(' '), url], { input, encoding: 'utf8' })
  const rates = [...(stderr ?? '').matchAll(/^progress: ([\d.]+) s, ([\d.]+) tps/gm)].flatMap(([, at, rate]) =>
    Number(at) > setUpSeconds + 0.5 ? Number(rate) : [],
  )
  if (status !== 0 || rates.length === 0) throw new Error(`${program} reported no rate: ${stderr}`)
  return {
    count: Number(/actually processed: (\d+)/.exec(stdout)?.[1]),
    perSecond: total(rates, Number) / rates.length,
  }
}
