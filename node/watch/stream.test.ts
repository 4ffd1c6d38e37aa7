import { expect, it, vi } from 'vitest'
import { SlicedWork } from '../../proto/util/sliced-work.ts'
import { LIMITS } from '../shared/limits.ts'
import { WatchStream } from './stream.ts'

it('closes the stream if a client keeps requesting forbidden watches without reading the rejections', () => {
  const hub = {
    options: { responseBytes: 1_000, unreadBytesMax: 1_000 },
    isReady: true,
    revision: 1,
    await: () => undefined,
    close: () => undefined,
  }
  let held = 0
  const reject = vi.fn()
  const write = ({ length }: Uint8Array): void => {
    held += length
  }
  const stream = new WatchStream(hub, new SlicedWork(), { write, reject })
  const why = 'x'.repeat(1_000_000)
  for (let id = 1; id <= 100; id += 1) stream.deny(id, why)
  expect(reject).toHaveBeenCalledTimes(1)
  expect(held).toBeLessThan(LIMITS.clientBacklogBytesMax + 2 * why.length)
})
