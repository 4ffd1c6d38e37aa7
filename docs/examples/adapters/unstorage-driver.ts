import type { Database } from 'decree'
import { defineDriver } from 'unstorage'

const ROOT = 'storage/'
const TEN_YEARS_MS = 3_650 * 86_400_000

/** Decree accepts whole milliseconds, up to 10 years. Without a positive time, the item does not expire. */
const ttlMsOf = (seconds = 0) => (seconds > 0 ? Math.min(Math.ceil(seconds * 1_000), TEN_YEARS_MS) : undefined)

export const decreeDriver = defineDriver((db: Database) => {
  const keysIn = async (base: string) => {
    const keys: string[] = []
    for await (const { key } of db.scan(ROOT + base)) keys.push(key.slice(ROOT.length))
    return keys
  }
  const remove = async (key: string) => void (await db.delete(ROOT + key))
  return {
    name: 'decree',
    flags: { ttl: true },
    getKeys: keysIn,
    hasItem: async (key) => (await db.get(ROOT + key)) !== null,
    getItem: (key) => db.get<string>(ROOT + key),
    setItem: async (key, value, { ttl }) => void (await db.put(ROOT + key, value, { ttlMs: ttlMsOf(ttl) })),
    removeItem: remove,
    clear: async (base) => void (await Promise.all((await keysIn(base)).map(remove))),
    watch: (notify) => {
      const end = new AbortController()
      const follow = async () => {
        for await (const { changes } of db.watch(ROOT, { signal: end.signal })) {
          for (const { key, value } of changes) notify(value === null ? 'remove' : 'update', key.slice(ROOT.length))
        }
      }
      follow().catch((error) => {
        if (!end.signal.aborted) throw error
      })
      return () => end.abort()
    },
  }
})
