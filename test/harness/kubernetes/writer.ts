import { randomInt } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import { hasCode, type KubeClient, KubeError, type KubeObject } from './client.ts'
import { type Collection, updatesOf, versionOf } from './objects.ts'

const RETRY_MS = 200
const WRITE_MS_MAX = 180_000

/**
 * Creates and modifies objects in a collection, one request at a time. Writers do not share objects, so each knows what
 * state to expect. Every write is conditional, and is retried until its outcome is known. The methods reject if a
 * response contradicts an acknowledged write.
 */
export class Writer {
  readonly collection: Collection
  /** The last acknowledged state of each object. */
  readonly objects: KubeObject[] = []
  /** The Kubernetes resource versions returned by successful create and update requests. */
  readonly versions: number[] = []
  writes = 0
  /** The number of requests that were retried after an unknown outcome. */
  retries = 0
  readonly #name: string
  readonly #clients: readonly KubeClient[]
  /**
   * The names of objects whose creation was retried. Such an object must never be deleted, because the original request
   * might still arrive and recreate it.
   */
  readonly #permanent = new Set<string>()
  #requests = 0

  /** `name` must be unique among the collection's writers. The clients are used round-robin. */
  constructor(clients: readonly KubeClient[], collection: Collection, name: string) {
    this.#clients = clients
    this.collection = collection
    this.#name = name
  }

  async add(): Promise<void> {
    const name = `${this.#name}-${this.#requests}`
    const retries = this.retries
    this.objects.push(await this.#put(name, 0, (client) => this.collection.add(client, name)))
    if (this.retries > retries) this.#permanent.add(name)
  }

  /** Picks a random object and updates it. About 10% of calls delete the object and create a new one instead. */
  async change(): Promise<void> {
    const index = randomInt(this.objects.length)
    const known = this.objects[index]
    if (known === undefined) return
    const { name } = known.metadata
    if (randomInt(10) > 0 || this.#permanent.has(name)) {
      this.objects[index] = await this.#put(name, updatesOf(known) + 1, (client) =>
        this.collection.update(client, known),
      )
      return
    }
    await this.#withRetries((client, isRetry) =>
      this.collection.delete(client, known).catch((error) => {
        if (!isRetry || !hasCode(error, 404)) throw error
      }),
    )
    this.objects.splice(index, 1)
    await this.add()
  }

  async #put(name: string, updates: number, send: (client: KubeClient) => Promise<KubeObject>): Promise<KubeObject> {
    const stored = await this.#withRetries((client, isRetry) =>
      send(client).catch((error) => {
        // A conflict on a retry means that an earlier attempt succeeded, so fetch the object that it wrote.
        if (isRetry && hasCode(error, 409)) return this.collection.get(client, name)
        throw error
      }),
    )
    if (updatesOf(stored) !== updates) throw new Error(`${name} has ${updatesOf(stored)} updates instead of ${updates}`)
    this.versions.push(versionOf(stored))
    return { metadata: stored.metadata }
  }

  async #withRetries<T>(attempt: (client: KubeClient, isRetry: boolean) => Promise<T>): Promise<T> {
    const deadlineMs = performance.now() + WRITE_MS_MAX
    for (let isRetry = false; ; isRetry = true) {
      const client = this.#clients[this.#requests++ % this.#clients.length]
      if (client === undefined) throw new Error('a writer needs a client')
      try {
        const result = await attempt(client, isRetry)
        this.writes += 1
        return result
      } catch (error) {
        const isFinal = error instanceof KubeError && error.code < 500 && error.code !== 429
        if (isFinal || performance.now() > deadlineMs) throw error
      }
      this.retries += 1
      await pause(RETRY_MS)
    }
  }
}

/**
 * Compares two lists of objects, and returns the names of the objects that differ. An object differs if only one list
 * contains it, or if its resource versions do not match.
 */
export function differences(expected: Iterable<KubeObject>, actual: Iterable<KubeObject>): readonly string[] {
  const [one, other] = [expected, actual].map(
    (objects) => new Map([...objects].map((each) => [each.metadata.name, versionOf(each)])),
  )
  return [...new Set([...(one?.keys() ?? []), ...(other?.keys() ?? [])])].filter(
    (name) => one?.get(name) !== other?.get(name),
  )
}
