import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { Database } from '../../client/index.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { curl, curlsIn } from '../support/curl.ts'
import { connect } from '../support/patience.ts'
import { waitFor } from '../support/wait.ts'

const EXAMPLES = curlsIn('docs/reference/compatibility.md', 'Ogorod')

describe('an application written for Ogorod', { timeout: 180_000 }, () => {
  let cluster: ProcessCluster
  let http: string
  let db: Database

  const call = async (method: string, path: string, body?: unknown) => {
    const headers = { 'content-type': 'application/json' }
    const sent = body === undefined ? { method } : { method, headers, body: JSON.stringify(body) }
    const response = await fetch(`http://${http}/api/${path}`, sent)
    return { status: response.status, body: (await response.json()) as unknown }
  }

  beforeAll(async () => {
    const addresses = await freeAddresses(3)
    ;[http = ''] = await freeAddresses(1)
    cluster = new ProcessCluster(addresses, (address) => ({
      prefix: [],
      options: address === addresses[0] ? ['--http', http] : [],
    }))
    for (const address of addresses) cluster.start(address)
    db = await connect({ servers: addresses })
    await waitFor('HTTP', async () => (await call('GET', 'none')).status === 404)
  }, 180_000)

  afterAll(async () => {
    await db?.close()
    await cluster?.stop()
  })

  it("gets the responses shown in Ogorod's documentation", async () => {
    expect(EXAMPLES).toHaveLength(4)
    for (const { command, output } of EXAMPLES) expect(await curl(command, () => http)).toBe(output)
  })

  it('can create a key with CAS only once', async () => {
    expect(await call('POST', 'new/cas', { version: null, value: 1 })).toEqual({
      status: 200,
      body: { version: 0, value: 1 },
    })
    expect(await call('POST', 'new/cas', { version: null, value: 2 })).toMatchObject({
      status: 409,
      body: { code: 'precondition_failed', version: 0, value: 1 },
    })
  })

  it('receives the current entry when a CAS fails', async () => {
    await db.put('busy', { by: 'me' })
    expect(await call('POST', 'busy/cas', { version: 7, value: 'x' })).toMatchObject({
      status: 409,
      body: { code: 'precondition_failed', version: 0, value: { by: 'me' } },
    })
    expect(await call('POST', 'absent/cas', { version: 0, value: 'x' })).toMatchObject({
      status: 409,
      body: { code: 'precondition_failed', version: null, value: null },
    })
    expect(await db.get('busy')).toEqual({ by: 'me' })
  })

  it('reads values of any type that other clients wrote', async () => {
    await db.put('a/b', [1.5, 2n ** 60n, new Uint8Array([104, 105])])
    const response = await fetch(`http://${http}/api/a%2Fb`)
    expect(await response.text()).toBe('{"version":0,"value":[1.5,1152921504606846976,{"$bytes":"aGk="}]}')
  })

  it.each([
    ['GET', 'absent', undefined, 404, 'not_found'],
    ['PUT', 'k', null, 400, 'invalid_argument'],
    ['POST', 'k/cas', { value: 1 }, 400, 'invalid_argument'],
    ['POST', 'k/cas', { version: '0', value: 1 }, 400, 'invalid_argument'],
    ['POST', 'k/cas', { version: null }, 400, 'invalid_argument'],
    ['POST', 'k/cas', [], 400, 'invalid_argument'],
  ])('gets an error code for %s %s %j', async (method, path, body, status, code) => {
    expect(await call(method, path, body)).toMatchObject({ status, body: { code } })
  })
})
