import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import { startServer } from '../../client/server.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { hostOf, portOf } from '../../proto/transport/address.ts'
import { connect } from '../support/patience.ts'
import { Relay } from '../support/relay.ts'
import { waitFor } from '../support/wait.ts'

/** More entries than fit in one restore request. */
const COUNT = 1_500

it('a restore that loses its last response reports probable success, and a retry with a token confirms it', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-lost-'))
  const file = join(directory, 'backup.gz')
  const start = (myIp: string) => startServer({ myIp, nodeIps: [myIp], memory: true, logLevel: 'silent' })
  const [from, to] = await Promise.all((await freeAddresses(2)).map(start))
  const target = { host: hostOf(to!.address), port: portOf(to!.address) }
  const relay = await Relay.open(target)
  try {
    const db = await connect(from!.address)
    await db.load(Array.from({ length: COUNT }, (_, n) => [`key ${n}`, n]))
    await db.close()
    const { secret: token } = await administer(from!.address).tokens.add({ name: 'ops', admin: true })
    await administer({ servers: from!.address, token }).backup(file)

    let cutting: Promise<void> | undefined
    const cut = async () => {
      relay.isMuted = true
      // Wait for the restore to finish. The backup contains access tokens, so once it is restored, the node rejects
      // this unauthenticated status request and is no longer counted as up.
      await waitFor('the end of the restore', async () => (await administer(to!.address).status()).up === 0)
      relay.isMuted = false
      relay.switchTo(target)
    }
    const restoring = administer(`127.0.0.1:${relay.port}`).restore(file, { onProgress: () => (cutting ??= cut()) })
    await expect(restoring).rejects.toMatchObject({
      code: 'not_allowed',
      message: expect.stringContaining('the backup has probably been restored'),
      outcome: 'unknown',
    })
    await cutting
    // Besides the `COUNT` data entries, the backup has one entry that holds the access tokens.
    expect(await administer({ servers: to!.address, token }).restore(file)).toEqual({ entries: COUNT + 1 })
  } finally {
    await relay.close()
    await Promise.all([from?.stop(), to?.stop()])
    rmSync(directory, { recursive: true })
  }
})
