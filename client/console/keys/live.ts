import { useEffect, useRef } from 'preact/hooks'
import { batchIn, type KeyChange } from '../watch/batch.ts'
import { Collector } from '../watch/collector.ts'
import { followKeys } from '../watch/follow.ts'

type Listener = (changes: readonly KeyChange[]) => void

const listeners = new Set<{ readonly current: Listener }>()

/** Receives the changes that `useWatch` follows. */
export function useChangeListener(listener: Listener): void {
  const latest = useRef(listener)
  latest.current = listener
  useEffect(() => {
    listeners.add(latest)
    return () => {
      listeners.delete(latest)
    }
  }, [])
}

/** Each prefix takes one of the few connections that a browser makes. */
const PREFIXES_MAX = 2

/** Follows the changes to all keys with one of the prefixes. Calls `onGap` if changes were missed. */
export function useWatch(prefixes: readonly string[], onGap: () => void): void {
  useEffect(() => {
    const stop = new AbortController()
    const { signal } = stop
    for (const prefix of prefixes.slice(0, PREFIXES_MAX)) {
      const received = new Collector<string>((events) => {
        if (signal.aborted) return
        const batches = events.map(batchIn)
        if (batches.some(({ isReset }) => isReset)) return onGap()
        const changes = batches.flatMap((batch) => batch.changes)
        for (const listener of listeners) listener.current(changes)
      })
      followKeys({ prefix, hear: (data) => received.add(data), onGap, signal }).catch(() => {
        // Without the right to watch, the tree shows what it has loaded.
      })
    }
    return () => stop.abort()
  }, [prefixes])
}
