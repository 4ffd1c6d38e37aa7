import { setTimeout as pause } from 'node:timers/promises'
import { hasCode, type KubeClient, type KubeEvent, type KubeObject } from './client.ts'
import { type Collection, updatesOf, versionOf } from './objects.ts'

const RETRY_MS = 200

/**
 * A copy of a collection, maintained as a Kubernetes informer does: it lists, watches from the list's version, resumes an interrupted
 * watch, and lists again after 410. It checks that each event follows from the state before it.
 */
export class Mirror {
  /** Keyed by name. */
  readonly objects = new Map<string, KubeObject>()
  /** A description of each incorrect event or list. */
  readonly problems: string[] = []
  events = 0
  /** How often the server has responded with 410. */
  expirations = 0
  readonly collection: Collection
  readonly #client: KubeClient
  /** The version ranges that the mirror has watched (start exclusive). The last one is the current range. */
  readonly #watched: { readonly after: number; until: number }[] = []
  readonly #seen = new Set<number>()
  readonly #running: Promise<void>
  #watch = new AbortController()
  #needsList = true
  #isStopped = false

  constructor(client: KubeClient, collection: Collection) {
    this.#client = client
    this.collection = collection
    this.#running = this.#run()
  }

  /** Whether the first list has arrived. */
  get isReady(): boolean {
    return this.#watched.length > 0
  }

  /** Whether a change with this version should have arrived as an event, but has not. */
  hasMissed(version: number): boolean {
    return !this.#seen.has(version) && this.#watched.some(({ after, until }) => after < version && version <= until)
  }

  /** Forces a new list. If its pages are inconsistent with each other, subsequent events will reveal that. */
  relist(): void {
    this.#needsList = true
    this.#watch.abort()
  }

  stop(): Promise<void> {
    this.#isStopped = true
    this.#watch.abort()
    return this.#running
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      this.#watch = new AbortController()
      const { signal } = this.#watch
      try {
        if (this.#needsList) await this.#list()
        const range = this.#watched.at(-1) ?? { until: 0 }
        for await (const event of this.#client.watch(this.collection.path, String(range.until), signal)) {
          this.#apply(event, range.until)
          range.until = versionOf(event.object)
        }
      } catch (error) {
        // Any other error is an interruption, after which the watch resumes.
        if (hasCode(error, 410)) {
          this.expirations += 1
          this.#needsList = true
        }
      }
      await pause(RETRY_MS)
    }
  }

  async #list(): Promise<void> {
    const list = await this.#client.list(this.collection.path)
    const version = versionOf(list)
    const known = this.#watched.at(-1)?.until ?? 0
    if (version < known) this.#report(`a list has the version ${version} after ${known}`)
    this.objects.clear()
    for (const object of list.items.filter(isCounted)) {
      const { name } = object.metadata
      if (versionOf(object) > version || this.objects.has(name))
        this.#report(`the list at ${version} is wrong about ${name}`)
      this.objects.set(name, { metadata: object.metadata })
    }
    this.#watched.push({ after: version, until: version })
    this.#needsList = false
  }

  #apply({ type, object }: KubeEvent, known: number): void {
    if (!isCounted(object)) return
    const { name } = object.metadata
    const version = versionOf(object)
    const before = this.objects.get(name)
    const updatesBefore = before === undefined ? null : updatesOf(before)
    const updates = updatesOf(object)
    const isNext =
      type === 'ADDED'
        ? before === undefined && updates === 0
        : updatesBefore === updates - (type === 'MODIFIED' ? 1 : 0)
    if (!isNext || version <= known) {
      this.#report(
        `${type} ${name} at ${version} with ${updates} updates follows version ${known} and ${updatesBefore} updates`,
      )
    }
    if (type === 'DELETED') this.objects.delete(name)
    else this.objects.set(name, { metadata: object.metadata })
    this.#seen.add(version)
    this.events += 1
  }

  #report(problem: string): void {
    this.problems.push(`${this.collection.resource}: ${problem}.`)
  }
}

/** False for bookmarks, and for the objects that the controller manager adds to each namespace. */
export function isCounted(object: KubeObject): boolean {
  return !Number.isNaN(updatesOf(object))
}
