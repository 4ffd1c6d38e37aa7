import { setTimeout as pause } from 'node:timers/promises'
import { hasCode, type KubeClient, type KubeEvent, type KubeObject } from './client.ts'
import { type Collection, updatesOf, versionOf } from './objects.ts'

const RETRY_MS = 200

/**
 * A local copy of a collection that works like a Kubernetes informer: it lists the objects, then watches from the
 * list's resource version. It resumes an interrupted watch, and lists again after a 410 Gone response. It also checks
 * that each event is consistent with the preceding state.
 */
export class Mirror {
  /** The mirrored objects, keyed by name. */
  readonly objects = new Map<string, KubeObject>()
  /** Descriptions of the inconsistencies that the mirror has detected. */
  readonly problems: string[] = []
  events = 0
  /** The number of 410 Gone responses, which mean that the requested resource version has expired. */
  expirations = 0
  readonly collection: Collection
  readonly #client: KubeClient
  /**
   * The resource version ranges that the mirror has watched, each as `(after, until]`. The last range grows as events
   * arrive.
   */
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

  /** Whether the initial list of objects has been received. */
  get isReady(): boolean {
    return this.#watched.length > 0
  }

  /** Whether the watch should have delivered an event for this resource version, but did not. */
  hasMissed(version: number): boolean {
    return !this.#seen.has(version) && this.#watched.some(({ after, until }) => after < version && version <= until)
  }

  /**
   * Forces the mirror to list all objects again. This tests pagination: if the pages do not form a consistent snapshot,
   * later watch events will contradict the mirror's state.
   */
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
        // After 410 Gone, list the objects again. After any other error, just resume the watch.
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
    if (version < known) this.#report(`a list went back to version ${version} from ${known}`)
    this.objects.clear()
    for (const object of list.items.filter(hasUpdateCounter)) {
      const { name } = object.metadata
      if (versionOf(object) > version || this.objects.has(name))
        this.#report(`the list at ${version} has a duplicate or a later version of ${name}`)
      this.objects.set(name, { metadata: object.metadata })
    }
    this.#watched.push({ after: version, until: version })
    this.#needsList = false
  }

  #apply({ type, object }: KubeEvent, known: number): void {
    if (!hasUpdateCounter(object)) return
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

/**
 * Whether the object has the `updates` label, which the test puts on all its objects. This excludes watch bookmarks and
 * the objects that Kubernetes itself adds to each namespace.
 */
export function hasUpdateCounter(object: KubeObject): boolean {
  return !Number.isNaN(updatesOf(object))
}
