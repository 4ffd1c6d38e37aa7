import { expect, test } from 'vitest'
import { createTestLeader } from '../exec/testing/lead.ts'
import { kindOfText } from './program-text.ts'

/**
 * An excerpt from a program that the etcd frontend sent before 0.2.0. Do not reformat it, because
 * `upgradeEtcdProgram` looks for exact substrings.
 */
const RELEASED = `
holds = true;
for c in $compare {
  e = entry(c.key);
}
o = {range: [["a/", "2", ""], ["b/", "", "2"]]};
for piece in o.range { delete scan (piece[0]) from (piece[1]) to (piece[2]); }`

test('an unbounded range from an etcd port older than 0.2.0 still reaches the last key', async () => {
  const leader = await createTestLeader()
  leader.submit('put "a/1" 1; put "a/2" 1; put "b/1" 1; put "b/2" 1;')
  await leader.decree()
  const kind = kindOfText(RELEASED, new Map([['compare', []]]))
  leader.executor.submit({ session: 'letcd', number: 1, acked: 0, deadlineMs: 1_000, kind }, () => {}, 0)
  while (leader.jobs.length > 0) leader.parse()
  await leader.decree()
  expect(Array.from(leader.view.scan('', ''), ([key]) => key)).toEqual(['a/1', 'b/2'])
  await leader.close()
})
