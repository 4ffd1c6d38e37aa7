import { signal } from '@preact/signals'
import { parseBatch } from './batch.ts'
import { Collector } from './collector.ts'
import { followKeys } from './follow.ts'
import { LINES_MAX, type Line, withBatch, withRemark } from './lines.ts'

/** The state of the watch. */
export type State =
  | { readonly is: 'idle' }
  | { readonly is: 'connecting' }
  | { readonly is: 'following' }
  /** Reconnecting after a lost connection. */
  | { readonly is: 'waiting'; readonly why: string }
  | { readonly is: 'paused' }
  | { readonly is: 'failed'; readonly error: unknown }

export const state = signal<State>({ is: 'idle' })
export const lines = signal<readonly Line[]>([])
/** The prefix that is watched. */
export const watched = signal('')

const received = new Collector<{ readonly data: string; readonly at: Date }>((events) => {
  let now = lines.value
  // Parse only the newest events, because older ones would be dropped from the list anyway.
  for (const { data, at } of events.slice(-LINES_MAX)) now = withBatch(now, parseBatch(data), at)
  lines.value = now
})
let stopping = new AbortController()
/** The position or revision after which the watch resumes, or undefined if it is not known yet. */
let position: number | string | undefined

/** Starts watching a new prefix. */
export function begin(prefix: string, after: number | undefined): void {
  pause()
  watched.value = prefix
  lines.value = []
  position = after
  resume()
}

/** Resumes after the last change received. */
export function resume(): void {
  const { signal } = stopping
  let isLost = false
  state.value = { is: 'connecting' }
  followKeys({
    prefix: watched.value,
    after: position,
    signal,
    onData: (data) => received.add({ data, at: new Date() }),
    onPosition: (latest) => {
      position = latest
    },
    onOpen: (after) => {
      position ??= after
      if (isLost) {
        received.show()
        lines.value = withRemark(
          lines.value,
          `The connection was interrupted. The changes after revision ${after} follow.`,
          new Date(),
        )
      }
      isLost = false
      state.value = { is: 'following' }
    },
    onLost: (why) => {
      isLost = true
      state.value = { is: 'waiting', why }
    },
  }).catch((error: unknown) => {
    state.value = { is: 'failed', error }
  })
}

/** Pauses the watch and closes its connection. A later `resume` continues without missing any changes. */
export function pause(): void {
  stopping.abort()
  stopping = new AbortController()
  received.show()
  if (state.value.is !== 'idle') state.value = { is: 'paused' }
}

export function clear(): void {
  received.show()
  lines.value = []
}
