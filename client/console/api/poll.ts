import { useEffect, useState } from 'preact/hooks'
import { ask, Problem } from './ask.ts'

/** Requests a path repeatedly, and returns the latest response; null before the first. */
export function usePolled<T>(path: string, pauseMs: number): T | null {
  const [latest, setLatest] = useState<T | null>(null)
  useEffect(() => {
    const stop = new AbortController()
    let timer = 0
    const poll = async () => {
      try {
        if (!document.hidden) setLatest(await (await ask(path, { signal: stop.signal })).json())
      } catch (error) {
        if (stop.signal.aborted) return
        // The page already reports that the node does not respond.
        if (!(error instanceof Problem)) throw error
      }
      timer = window.setTimeout(poll, pauseMs)
    }
    poll()
    return () => {
      stop.abort()
      clearTimeout(timer)
    }
  }, [])
  return latest
}
