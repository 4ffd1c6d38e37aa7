import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from './cluster.ts'
import { fetch } from './openapi.ts'
import { waitFor } from './wait.ts'

/** A cluster of server processes with the HTTP API enabled. */
export interface HttpCluster {
  readonly cluster: ProcessCluster
  /** Each node's HTTP address, as `host:port`. */
  readonly http: readonly string[]
  /** The host part of every address that the nodes listen on, including the HTTP addresses. */
  readonly hosts: readonly string[]
}

/** Receives the hosts of all nodes, and returns the server options to pass to every node. */
type OptionsFor = (hosts: readonly string[]) => Promise<readonly string[]>

/** Starts a cluster and waits until every node serves HTTP. `nodes` is a node count or a list of addresses. */
export async function startHttpCluster(
  nodes: number | readonly string[],
  optionsFor: OptionsFor = async () => [],
): Promise<HttpCluster> {
  const addresses = typeof nodes === 'number' ? await freeAddresses(nodes) : nodes
  const http = await freeAddresses(addresses.length)
  const hosts = [...addresses, ...http].map((address) => address.replace(/:\d+$/, ''))
  const options = await optionsFor(hosts)
  const cluster = new ProcessCluster(addresses, (address) => {
    const index = addresses.indexOf(address)
    return { prefix: [], options: [...options, ...(index < 0 ? [] : ['--http', http[index] ?? ''])] }
  })
  for (const address of addresses) cluster.start(address)
  try {
    for (const address of addresses) {
      await waitFor(`${address} to serve HTTP`, () => cluster.output(address).includes('serving HTTP'), 60_000)
    }
    // The port opens before the first election.
    await waitFor('a leader', () => addresses.some((address) => cluster.output(address).includes('leading')))
    return { cluster, http, hosts }
  } catch (error) {
    const output = addresses.map((address) => cluster.output(address)).join('\n')
    await cluster.stop()
    throw new Error(`the HTTP API did not start:\n${output}`, { cause: error })
  }
}

/** The response to a request, with its JSON body. */
export interface JsonResponse {
  readonly status: number
  readonly body: Readonly<Record<string, unknown>>
}

/** Returns a helper that sends HTTP requests to one node, with an optional access token. */
export function caller(address: string, token = '') {
  const headers = token === '' ? {} : { authorization: `Bearer ${token}` }
  const open = (method: string, path: string, body?: object, signal?: AbortSignal): Promise<Response> =>
    fetch(`http://${address}${path}`, {
      method,
      headers: { ...headers, ...(body !== undefined && { 'content-type': 'application/json' }) },
      ...(body !== undefined && { body: JSON.stringify(body) }),
      ...(signal !== undefined && { signal }),
    })
  const ask = async (method: string, path: string, body?: object): Promise<JsonResponse> => {
    const response = await open(method, path, body)
    return { status: response.status, body: (await response.json()) as JsonResponse['body'] }
  }
  return { open, ask }
}

/** Yields the text of each server-sent event that contains data, until the response ends. */
export async function* eventsOf({ body }: Response): AsyncGenerator<string> {
  if (body === null) return
  let rest = ''
  for await (const text of body.pipeThrough(new TextDecoderStream())) {
    const events = (rest + text).split('\n\n')
    rest = events.pop() ?? ''
    for (const event of events) if (/^data:/m.test(event)) yield event
  }
}
