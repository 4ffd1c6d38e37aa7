import { expect, it, vi } from 'vitest'
import type { Response } from '../../node/exec/index.ts'
import { Random } from '../support/random.ts'
import type { Machine } from './machine.ts'
import { drawSwarm } from './swarm.ts'
import { World } from './world.ts'

it('nodes that have chosen different decrees for a slot stop serving and name the slot', async () => {
  const { bounds, machine: optionsOf } = drawSwarm(new Random(1), 3, 700)
  const options = (random: Random) => ({ ...optionsOf(random), core: { rotateTicks: 0 }, executor: {} })
  const { schedule, machines, truth } = new World(1, 3, bounds, options, null)
  // This test breaks the protocol's invariants on purpose.
  for (const check of ['recordDurable', 'checkRestored', 'sent'] as const) vi.spyOn(truth, check).mockReturnValue()
  const [first, reverted, last] = machines as [Machine, Machine, Machine]
  /** Starts the machines, and asks each to open a session, which is a write. */
  const writeOn = async (...running: readonly Machine[]): Promise<readonly Response[]> => {
    for (const machine of running) machine.start()
    await schedule.run(schedule.now + 3_000)
    const responses: Response[] = []
    const request = {
      session: '',
      number: 1,
      acked: 1,
      deadlineMs: Number.POSITIVE_INFINITY,
      kind: { type: 'open' },
    } as const
    for (const { engine } of running) engine?.submit(request, (response) => responses.push(response))
    await schedule.run(schedule.now + 500)
    for (const machine of running) machine.crash('power')
    // A message that is still in flight would make the next process a witness of its sender's votes.
    await schedule.run(schedule.now + 100)
    return responses
  }
  const opened = expect.objectContaining({ type: 'opened' })

  expect(await writeOn(...machines)).toContainEqual(opened)
  const revert = reverted.disk.takeImage()
  expect(await writeOn(first, reverted)).toContainEqual(opened)
  // The only witness of the lost vote is down, so the other two nodes begin a second history.
  revert()
  expect(await writeOn(reverted, last)).toContainEqual(opened)

  const halted = { type: 'failed', message: expect.stringMatching(/disagree about slot \d+/) }
  expect(await writeOn(...machines)).toMatchObject([halted, halted, halted])
})
