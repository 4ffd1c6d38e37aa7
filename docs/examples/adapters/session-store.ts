import type { Database } from 'decree'
import session, { type SessionData } from 'express-session'

/** The lifetime of a session whose cookie has no `maxAge`. */
const DAY_MS = 86_400_000

/** Decree accepts whole milliseconds, from 1 ms to 10 years. */
const ttlOf = ({ cookie }: SessionData) =>
  Math.min(Math.max(Math.ceil(cookie.originalMaxAge ?? DAY_MS), 1), 3_650 * DAY_MS)

export class DecreeStore extends session.Store {
  readonly #db: Database

  constructor(db: Database) {
    super()
    this.#db = db
  }

  get(id: string, done: (error: unknown, data?: SessionData | null) => void) {
    this.#db.get<string>(`session/${id}`).then((text) => done(null, text && JSON.parse(text)), done)
  }

  set(id: string, data: SessionData, done?: (error?: unknown) => void) {
    this.#db.put(`session/${id}`, JSON.stringify(data), { ttlMs: ttlOf(data) }).then(() => done?.(), done)
  }

  override touch(id: string, data: SessionData, done?: (error?: unknown) => void) {
    this.#db.touch(`session/${id}`, ttlOf(data)).then(() => done?.(), done)
  }

  destroy(id: string, done?: (error?: unknown) => void) {
    this.#db.delete(`session/${id}`).then(() => done?.(), done)
  }
}
