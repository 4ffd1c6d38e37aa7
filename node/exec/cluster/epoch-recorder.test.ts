import { beforeEach, expect, it } from 'vitest'
import { EPOCHS_MAX } from '../../../proto/wire/epochs.ts'
import { readEpochs } from '../../codec/lineage.ts'
import { LoneCluster } from '../testing/lone-cluster.ts'

let cluster: LoneCluster
let requests: number

beforeEach(() => {
  let ids = 0
  cluster = new LoneCluster().lead()
  cluster.newEpochId = () => `id${++ids}`
  requests = 0
})

const submitWrite = () => cluster.run(`x${++requests}`, 1, 'put a A')
const firstRevisions = () => readEpochs(cluster.view).map(({ first }) => first)

function write(): void {
  submitWrite()
  cluster.decree()
}

it('an epoch begins with the first revision after a start or an election, but not after a handoff', () => {
  write()
  write()
  cluster.reelect(true, true)
  write()
  cluster.reelect(true)
  cluster.reelect(true, true)
  expect(readEpochs(cluster.view)).toEqual([{ id: 'id1', first: 1 }])
  write()
  expect(firstRevisions()).toEqual([1, 4])
})

it('an epoch whose decree was lost is begun again after a handoff', () => {
  submitWrite()
  cluster.propose()
  cluster.reelect(false, true)
  write()
  expect(readEpochs(cluster.view)).toEqual([{ id: 'id2', first: 1 }])
})

it('an epoch that was due during an upgrade begins afterwards', () => {
  const { newEpochId } = cluster
  cluster.newEpochId = () => undefined
  write()
  cluster.newEpochId = newEpochId
  write()
  expect(firstRevisions()).toEqual([2])
})

it('the latest epochs are kept, however old they are', () => {
  for (let count = 0; count < EPOCHS_MAX + 2; count++) {
    cluster.reelect(true)
    write()
  }
  for (let turn = 0; turn < 200; turn++) {
    cluster.advanceTime(86_400_000)
    if (cluster.executor.hasBatch) cluster.decree()
  }
  expect(firstRevisions()).toEqual(Array.from({ length: EPOCHS_MAX }, (_, index) => index + 3))
  expect(cluster.view.rowCounts.sessions).toBe(EPOCHS_MAX)
})

it('an epoch whose decree is not merged yet counts towards the limit', () => {
  for (let count = 0; count < EPOCHS_MAX; count++) {
    write()
    cluster.reelect(true)
  }
  submitWrite()
  cluster.propose()
  cluster.reelect(true)
  cluster.choose()
  write()
  expect(firstRevisions()).toEqual(Array.from({ length: EPOCHS_MAX }, (_, index) => index + 3))
})
