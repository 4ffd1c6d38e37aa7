import { expect, test } from 'vitest'
import { MergedView } from '../testing/merged-view.ts'
import { checkFeature, mayTrackCreation } from './features.ts'

test('while a member is offline, clients can use new features, but none is enabled automatically', () => {
  const view = new MergedView()
  const away = { address: '127.0.0.3:50051', isOutdated: false, isAway: true }
  expect(checkFeature('owners', view, () => away)).toBeNull()
  expect(mayTrackCreation(view, () => away)).toBe(false)
  expect(mayTrackCreation(view, () => null)).toBe(true)
})
