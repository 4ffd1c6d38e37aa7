import { EventEmitter } from 'node:events'
import type { Socket } from 'node:net'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { closeWhenSilent } from './silence.ts'

class FakeSocket extends EventEmitter {
  bytesRead = 0
  isDestroyed = false

  destroy(): void {
    this.isDestroyed = true
    this.emit('close')
  }
}

let socket: FakeSocket

beforeEach(() => {
  vi.useFakeTimers()
  socket = new FakeSocket()
  closeWhenSilent(socket as unknown as Socket, 3_000)
})

afterEach(() => {
  vi.useRealTimers()
})

it('keeps a connection open while data arrives, and closes it soon after the data stops', () => {
  for (let seconds = 0; seconds < 60; seconds += 2) {
    vi.advanceTimersByTime(2_000)
    socket.bytesRead += 1
  }
  expect(socket.isDestroyed).toBe(false)
  vi.advanceTimersByTime(3_500)
  expect(socket.isDestroyed).toBe(true)
  expect(vi.getTimerCount()).toBe(0)
})
