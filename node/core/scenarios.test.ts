import { readdirSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { describe, expect, it } from 'vitest'
import type { Event, Notice, Write } from './effects.ts'
import type { MessageBody } from './messages.ts'
import { RULES, type Rules } from './rules.ts'
import { replayScenario } from './testing/transcript.ts'
import { compareBallots, majority, membersAndLearner } from './types.ts'

const FOLDER = new URL('./scenarios/', import.meta.url)
const FILES = readdirSync(FOLDER).filter((file) => file.endsWith('.txt'))

const EVENTS: Record<Event['type'], true> = {
  message: true,
  tick: true,
  propose: true,
  confirm: true,
  persisted: true,
  unreachable: true,
  handoff: true,
  reconfigure: true,
}
const MESSAGES: Record<MessageBody['type'], true> = {
  prepare: true,
  promise: true,
  accept: true,
  voted: true,
  missing: true,
  refused: true,
  heartbeat: true,
  heartbeatAck: true,
  preVote: true,
  preVoteReply: true,
  handoff: true,
  chosen: true,
  syncRequest: true,
  syncEnd: true,
  syncChunk: true,
  config: true,
}
const WRITES: Record<Write['type'], true> = {
  promised: true,
  accepted: true,
  merge: true,
  marks: true,
  chunk: true,
  forget: true,
  formed: true,
}
const NOTICES: Record<Notice['type'], true> = {
  role: true,
  leading: true,
  established: true,
  proposed: true,
  chosen: true,
  learned: true,
  round: true,
  confirmed: true,
  deposed: true,
  serve: true,
  removed: true,
}

/** Mutations that each omit or break one rule of the protocol. */
const MUTATIONS: Record<string, Partial<Rules>> = {
  'A1 without the promise': { rejectsAccept: (_, accepted, __, slot) => accepted !== null && accepted.slot > slot },
  'A1 without the slot': { rejectsAccept: (promised, _, ballot) => compareBallots(ballot, promised) < 0 },
  'D counts votes of any ballot': { isVoteFor: (accepted, _, slot) => accepted.slot === slot },
  'A3 skipped': { mayAcceptWithoutPrevious: () => true },
  'A3 and F without the ballot': { isChosenOne: () => true },
  'A3 and F ask for a higher ballot than needed': {
    isChosenOne: (accepted, chosenIn) => compareBallots(accepted.ballot, chosenIn) > 0,
  },
  'accepted before `missing` is answered': { writesBeforeMissing: () => true },
  'gaps in the merged slots ignored': { isMerged: ({ applied }, slot) => slot <= applied },
  'merged slots beyond a gap ignored': { isMerged: ({ complete }, slot) => slot <= complete },
  'promises that decrease': { rejectsPrepare: () => false },
  'completeness taken from `applied`': { completeThrough: ({ applied }) => applied },
  'floors above `complete`': { floorOf: ({ applied }, collectable) => Math.min(applied, collectable) },
  'floors of sync sources ignored': { isBelowFloor: () => false },
  'a whole snapshot that ends below a floor': { mayEnd: () => true },
  'votes of learners counted': {
    isQuorum: (config, has) => membersAndLearner(config).filter(({ id }) => has(id)).length >= majority(config),
  },
  'members changed before a majority has caught up': { hasEnough: () => true },
  'a member replaced in one decree': { replacesAtOnce: () => true },
  'a removed member notified too early': { mayDismiss: () => true },
}

const read = (file: string) => readFileSync(new URL(file, FOLDER), 'utf8')

/** To record an intended change of behaviour, run `npx vitest run node/core/scenarios.test.ts -u`. */
describe("the core's scenario transcripts", () => {
  it.each(FILES)('match the current behaviour: %s', async (file) => {
    const { text } = replayScenario(read(file), `node/core/scenarios/${file}`)
    await expect(text).toMatchFileSnapshot(fileURLToPath(new URL(file, FOLDER)))
  })

  it.each(Object.entries(MUTATIONS))('detect the mutation: %s', (_, mistake) => {
    const isUnchanged = (file: string) => {
      try {
        return replayScenario(read(file), file, { ...RULES, ...mistake }).text === read(file)
      } catch {
        // The mutation made one of the scenario's commands fail, which also counts as a change in behaviour.
        return false
      }
    }
    expect(FILES.every(isUnchanged)).toBe(false)
  })

  it('cover every event, message, write and notice', () => {
    const seen = new Set(FILES.flatMap((file) => [...replayScenario(read(file), file).seen]))
    const kinds = { event: EVENTS, message: MESSAGES, write: WRITES, notice: NOTICES }
    for (const [kind, types] of Object.entries(kinds)) {
      for (const type of Object.keys(types)) expect(seen, 'not covered by any transcript').toContain(`${kind} ${type}`)
    }
  })

  it.each([
    ['a missing title', 'Once upon a time\n', 'x.txt:1: a transcript must begin with "# " and its title'],
    ['a missing nodes command', '# T\n> tick A 1\n', 'x.txt:2: the first command must be "nodes"'],
    ['an unknown command', '# T\n> nodes 3\n\n> dance A\n', 'x.txt:4: unknown command "dance A"'],
    ['an extra argument', '# T\n> nodes 3\n> crash A softly\n', 'x.txt:3: unknown command "crash A softly"'],
    ['an unknown node', '# T\n> nodes 3\n> tick D 1\n', 'x.txt:3: there is no node "D"'],
    ['a node that is down', '# T\n> nodes 3\n> crash A\n> tick A 1\n', 'x.txt:4: A is down'],
    [
      'an unsent message',
      '# T\n> nodes 3\n> deliver A->B accept\n',
      'x.txt:3: no message in transit matches "A->B accept"',
    ],
    ['an invalid route', '# T\n> nodes 3\n> cut A-B\n', 'x.txt:3: "A-B" is not a route between nodes'],
    ['a wait that times out', '# T\n> nodes 3\n> tick A until accept\n', 'x.txt:3: no "accept" within 1000 ticks'],
    ['an unknown setting', '# T\n> nodes 3 tempo 5\n', 'x.txt:2: unknown setting "tempo"'],
    ['a change without a leader', '# T\n> nodes 3\n> remove A B\n', 'x.txt:3: A is not the leader'],
    ['a member added again', '# T\n> nodes 3\n> elect C\n> add C B\n', 'x.txt:4: B already exists'],
    ['a joining node that was not added', '# T\n> nodes 3\n> join D\n', 'x.txt:3: D is not being added'],
    ['indented prose', '# T\n  so\n', 'x.txt:2: an indented line must follow a command'],
  ])('report the file and line for %s', (_, text, message) => {
    expect(() => replayScenario(text, 'x.txt')).toThrow(message)
  })
})
