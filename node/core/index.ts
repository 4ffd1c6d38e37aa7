export { assert } from './assert.ts'
export { Core } from './core.ts'
export type { Effects, Event, Notice, Role, WholeRange, Write } from './effects.ts'
export { type FormAnnouncement, Formation, type FormStep } from './formation.ts'
export { type Vote, voteOf } from './invariants.ts'
export { covers } from './marks.ts'
export { withAddress, withChange } from './membership.ts'
export type { Credentials, Message, MessageBody } from './messages.ts'
export { type CoreOptions, DEFAULT_OPTIONS } from './options.ts'
export {
  type Accepted,
  type Backing,
  type Ballot,
  type ChosenDecree,
  type Config,
  compareBallots,
  type Decree,
  type DecreeHeader,
  type DurableState,
  isMemberOf,
  type Marks,
  type Member,
  type MemberChange,
  majority,
  membersAndLearner,
  NO_BALLOT,
  type NodeId,
  type SyncMark,
} from './types.ts'
