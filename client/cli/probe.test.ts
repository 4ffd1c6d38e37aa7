import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { describe, expect, test } from 'vitest'
import { freeAddress } from '../../proto/testing/addresses.ts'
import { probe } from './probe.ts'

describe('probe', () => {
  test('distinguishes free, in-use and non-local addresses', async () => {
    const other = createServer().listen(0, '127.0.0.1')
    await once(other, 'listening')
    const { port } = other.address() as AddressInfo
    expect(await probe(`127.0.0.1:${port}`)).toMatchObject({ code: 'EADDRINUSE' })
    other.close()
    expect(await probe(await freeAddress())).toBeNull()
    // This address is reserved for documentation, so it is never assigned to a local interface.
    expect(await probe('192.0.2.1:50051')).toMatchObject({ code: 'EADDRNOTAVAIL' })
  })
})
