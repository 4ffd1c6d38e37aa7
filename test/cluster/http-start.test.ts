import { once } from 'node:events'
import { createServer } from 'node:net'
import { describe, expect, it } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { run, SERVER } from '../support/commands.ts'

describe('a server with --http', () => {
  const start = async (http: string) => {
    const [address = ''] = await freeAddresses(1)
    return run(SERVER, ['--my-ip', address, '--node-ips', address, '--memory', '--http', http])
  }

  it('exits with status 2 and a one-line error if it cannot listen on the address', async () => {
    const [taken = ''] = await freeAddresses(1)
    const [, host, port] = /^(.*):(\d+)$/.exec(taken) ?? []
    const other = createServer().listen(Number(port), host)
    await once(other, 'listening')
    const refused = await start(taken)
    other.close()
    const why = `error: --http: another process is using ${taken}; choose another port.\n`
    expect(refused).toMatchObject({ status: 2, stderr: why })

    // This address is reserved for documentation, so no machine has it.
    const foreign = await start('192.0.2.1:8080')
    const there = 'error: --http: cannot listen on 192.0.2.1:8080: this machine has no such address.\n'
    expect(foreign).toMatchObject({ status: 2, stderr: there })
  })
})
