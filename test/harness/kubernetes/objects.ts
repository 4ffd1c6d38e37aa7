import type { KubeClient, KubeObject } from './client.ts'

/**
 * The resource types under test. kube-apiserver keeps a watch cache for `configmaps` but not for `events`, so every
 * list or watch of `events` reaches the store.
 */
export const RESOURCES = ['configmaps', 'events'] as const
export type Resource = (typeof RESOURCES)[number]

const PAYLOAD = 'x'.repeat(1_000)

/**
 * The Kubernetes objects of one resource type in one namespace. Each object has 1 KB of data, and a label that counts
 * the object's updates.
 */
export class Collection {
  readonly resource: Resource
  readonly path: string
  readonly #namespace: string

  /** Creates a namespace called `<name>-<resource>`. */
  static async create(client: KubeClient, name: string, resource: Resource): Promise<Collection> {
    const namespace = `${name}-${resource}`
    await client.send('POST', '/api/v1/namespaces', { metadata: { name: namespace } })
    return new Collection(namespace, resource)
  }

  private constructor(namespace: string, resource: Resource) {
    this.#namespace = namespace
    this.resource = resource
    this.path = `/api/v1/namespaces/${namespace}/${resource}`
  }

  add(client: KubeClient, name: string): Promise<KubeObject> {
    return client.send('POST', this.path, this.#object({ name, labels: { updates: '0' } }))
  }

  /** Increments the object's `updates` label. Fails with 409 if the object has changed since `known` was read. */
  update(client: KubeClient, known: KubeObject): Promise<KubeObject> {
    const { name, resourceVersion } = known.metadata
    const labels = { updates: String(updatesOf(known) + 1) }
    return client.send('PUT', `${this.path}/${name}`, this.#object({ name, resourceVersion, labels }))
  }

  /** Deletes the object. Fails with 409 if the stored object has a different resource version. */
  async delete(client: KubeClient, { metadata: { name, resourceVersion } }: KubeObject): Promise<void> {
    await client.send('DELETE', `${this.path}/${name}`, { preconditions: { resourceVersion } })
  }

  get(client: KubeClient, name: string): Promise<KubeObject> {
    return client.send('GET', `${this.path}/${name}`)
  }

  #object(metadata: object): object {
    if (this.resource === 'configmaps') return { metadata, data: { payload: PAYLOAD } }
    return { metadata, involvedObject: { namespace: this.#namespace }, message: PAYLOAD }
  }
}

/**
 * Returns the object's update counter. Returns NaN for objects that were created by Kubernetes rather than the test.
 */
export function updatesOf({ metadata }: KubeObject): number {
  return Number(metadata.labels?.updates)
}

export function versionOf({ metadata }: { readonly metadata: { readonly resourceVersion: string } }): number {
  return Number(metadata.resourceVersion)
}
