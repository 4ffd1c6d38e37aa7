import { useEffect, useState } from 'preact/hooks'
import { fetchApi, Problem } from './ask.ts'

/** Polls a path and returns the latest response, or null until the first response arrives. */
export function usePolled<T>(path: string, pauseMs: number): T | null {
  const [latest, setLatest] = useState<T | null>(null)
  useEffect(() => {
    const stop = new AbortController()
    let timer = 0
    const poll = async () => {
      try {
        if (!document.hidden) setLatest(await (await fetchApi(path, { signal: stop.signal })).json())
      } catch (error) {
        if (stop.signal.aborted) return
        // Ignore failed requests, because the page already reports an unresponsive node.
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
