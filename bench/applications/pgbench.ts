// PostgreSQL's own client needs much less CPU time than `pg`, which leaves more for the servers.

import { execFileSync } from 'node:child_process'
import { ACCOUNTS } from './data.ts'

/** The same distribution as `transferInputs` in data.ts. The ids of these entries are negative. */
const scriptOf = (hotPercent: number) => `\\set source random(1, ${ACCOUNTS - 1})
\\set other 1 + (:source + random(0, ${ACCOUNTS - 3})) % ${ACCOUNTS - 1}
\\set target case when random(1, 100) <= ${hotPercent} then ${ACCOUNTS} else :other end
\\set cents random(1, 9)
SELECT transfer(nextval('pgbench_ids'), :source, :target, :cents);`

/** Calls the function `transfer` on each connection, for at least a second. The rate excludes the time to connect. */
export function runPgbench(program: string, url: string, connections: number, seconds: number, hotPercent: number) {
  const options = `--no-vacuum --protocol prepared --file - --client ${connections} --time ${Math.ceil(seconds)}`
  const report = execFileSync(program, [...options.split(' '), url], { input: scriptOf(hotPercent), encoding: 'utf8' })
  const figure = (pattern: RegExp) => Number(pattern.exec(report)?.[1])
  return { count: figure(/actually processed: (\d+)/), perSecond: figure(/^tps = ([\d.]+)/m) }
}
