import { signal } from '@preact/signals'
import { useEffect } from 'preact/hooks'
import { fetchApi, Problem } from '../api/ask.ts'
import { token } from '../api/token.ts'
import type { KeyLayout } from '../language/declared-keys.ts'
import { callLanguageWorker } from '../language/language.ts'

const POLL_INTERVAL_MS = 5_000

const layouts = signal<readonly KeyLayout[]>([])
/** The declared keys of each deployed module, by the module's hash. */
let parsed: ReadonlyMap<string, readonly KeyLayout[]> = new Map()

/** Returns the keys that the deployed modules declare, or none if the access token may not read modules. */
export function useLayouts(): readonly KeyLayout[] {
  useEffect(() => {
    const stop = new AbortController()
    let timer = 0
    const poll = async () => {
      try {
        if (!document.hidden) await refresh(stop.signal)
      } catch (error) {
        if (stop.signal.aborted) return
        if (!(error instanceof Problem)) throw error
        // The table works without declarations, so no failure is shown. Only another token can overcome a denial.
        if (error.status === 401 || error.status === 403) return publish(new Map())
      }
      if (!stop.signal.aborted) timer = window.setTimeout(poll, POLL_INTERVAL_MS)
    }
    poll()
    return () => {
      stop.abort()
      clearTimeout(timer)
    }
  }, [token.value])
  return layouts.value
}

async function refresh(signal: AbortSignal): Promise<void> {
  const get = async (path: string) => (await fetchApi(path, { signal })).json()
  const next = new Map<string, readonly KeyLayout[]>()
  for (const { name, hash } of (await get('v1/modules')).modules) {
    next.set(hash, parsed.get(hash) ?? (await parse((await get(`v1/modules/${name}`)).source)))
  }
  if (!signal.aborted) publish(next)
}

async function parse(source: string): Promise<readonly KeyLayout[]> {
  const outcome = await callLanguageWorker('declaredKeys', source)
  // During an upgrade, a module can use syntax that this node's console does not know.
  return outcome.is === 'done' ? outcome.value : []
}

function publish(next: typeof parsed): void {
  if (`${[...next.keys()]}` !== `${[...parsed.keys()]}`) layouts.value = [...next.values()].flat()
  parsed = next
}
