import { signal } from '@preact/signals'
import { useEffect } from 'preact/hooks'
import { fetchApi, Problem } from '../api/ask.ts'
import { token } from '../api/token.ts'
import type { KeyLayout } from '../language/declared-keys.ts'
import { callLanguageWorker } from '../language/language.ts'

const POLL_INTERVAL_MS = 5_000

export const layouts = signal<readonly KeyLayout[]>([])
/** The declared keys of each deployed module, by the module's hash. */
let parsed: ReadonlyMap<string, readonly KeyLayout[]> = new Map()

/** Returns the keys that the deployed modules declare, or none if the access token may not read modules. */
export function useLayouts(): readonly KeyLayout[] {
  useEffect(() => {
    const stop = new AbortController()
    let timer = 0
    const poll = async () => {
      try {
        if (!document.hidden) await fetchLayouts(stop.signal)
      } catch (error) {
        if (stop.signal.aborted) return
        // The table works without declarations, so no failure is shown. Only another token can overcome a denial.
        if (!(error instanceof Problem)) throw error
        if (error.status === 401) return publish(new Map())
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

/** The token that was not allowed to read the modules. */
let denied: string | undefined

/** Updates `layouts`, and returns them. */
export async function fetchLayouts(signal = new AbortController().signal): Promise<readonly KeyLayout[]> {
  const get = async (path: string) => (await fetchApi(path, { signal })).json()
  const next = new Map<string, readonly KeyLayout[]>()
  try {
    if (denied !== token.value)
      for (const { name, hash } of (await get('v1/modules')).modules)
        next.set(hash, parsed.get(hash) ?? (await parse((await get(`v1/modules/${name}`)).source)))
  } catch (error) {
    if (!(error instanceof Problem && error.status === 403)) throw error
    denied = token.value
  }
  if (!signal.aborted) publish(next)
  return layouts.value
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
