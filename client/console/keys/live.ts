import { useEffect, useMemo, useRef } from 'preact/hooks'
import { type KeyChange, parseBatch } from '../watch/batch.ts'
import { Collector } from '../watch/collector.ts'
import { followKeys } from '../watch/follow.ts'

type Listener = (changes: readonly KeyChange[]) => void

const listeners = new Set<{ readonly current: Listener }>()

/** Calls `listener` with the changes that `useWatch` receives. */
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

/** The maximum number of prefixes to watch. Each watch needs a connection, and browsers allow only a few per host. */
const PREFIXES_MAX = 2

/**
 * Chooses which of the `readable` prefixes to watch. `open` is the key or folder that the user is viewing. The result
 * always includes the prefix that covers `open`.
 */
export function useWatchedPrefixes(readable: readonly string[], open: string | null): readonly string[] {
  const index = readable.findIndex((prefix) => open?.startsWith(prefix))
  const end = Math.max(index + 1, PREFIXES_MAX)
  return useMemo(() => readable.slice(end - PREFIXES_MAX, end), [readable, end])
}

/** Watches all keys under the given prefixes. Calls `onGap` if changes were missed. */
export function useWatch(prefixes: readonly string[], onGap: () => void): void {
  useEffect(() => {
    const stop = new AbortController()
    const { signal } = stop
    for (const prefix of prefixes) {
      const received = new Collector<string>((events) => {
        if (signal.aborted) return
        const batches = events.map(parseBatch)
        if (batches.some(({ isReset }) => isReset)) return onGap()
        const changes = batches.flatMap((batch) => batch.changes)
        for (const listener of listeners) listener.current(changes)
      })
      followKeys({ prefix, onData: (data) => received.add(data), onGap, signal }).catch(() => {
        // Ignore the error, because the user may lack permission to watch. The console still shows the loaded keys, but
        // without live updates.
      })
    }
    return () => stop.abort()
  }, [prefixes])
}
