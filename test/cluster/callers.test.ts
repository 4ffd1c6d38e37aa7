import { expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { CLIENT, run } from '../support/commands.ts'
import { connect, PATIENT } from '../support/patience.ts'
import { waitFor } from '../support/wait.ts'

const MODULE = 'module shop; export program find(): int { return 1; }'

it('an operator finds a caller that leaks connections, suspends its token, and resumes it', async () => {
  const [address = '', metrics = '', http = ''] = await freeAddresses(3)
  const prefix = ['sh', '-c', 'ulimit -n 128; exec "$0" "$@"']
  const cluster = new ProcessCluster([address], () => ({ prefix, options: ['--metrics', metrics, '--http', http] }))
  try {
    cluster.start(address)
    await (await connect({ servers: address })).close()
    const { secret } = await administer(address).tokens.add({ name: 'ops', admin: true }, PATIENT)
    const admin = administer({ servers: address, token: secret })
    await admin.modules.deploy(MODULE, PATIENT)
    const expires = new Date(Date.now() + 3_600_000)
    const job = await admin.tokens.add({ name: 'job', call: ['shop.*'], expires }, PATIENT)
    const command = (...words: string[]) =>
      run(CLIENT, ['--server-ip', address, ...words], { env: { ...process.env, DECREE_TOKEN: secret } })
    const scrape = async (token = '') =>
      (await fetch(`http://${metrics}/metrics`, { headers: { authorization: `Bearer ${token}` } })).text()
    const connectionsOfJob = async () =>
      Number(/^decree_token_connections\{token="job"\} (\d+)/m.exec(await scrape(secret))?.[1])

    // The HTTP port has a quarter of the 32 connections.
    const leaked = []
    for (let n = 0; n < 23; n += 1) leaked.push(await connect({ servers: address, token: job.secret }))
    const [db = expect.unreachable()] = leaked
    await db.call('shop.find')
    const { findings } = await admin.doctor(PATIENT)
    expect(findings.find(({ code }) => code === 'connections-low')?.observed).toMatch(
      /of 24 allowed.* The token job has 23 of them/,
    )

    const id = (await admin.tokens.list(PATIENT)).find(({ name }) => name === 'job')?.id
    for (const page of [await scrape(), await scrape(job.secret)]) {
      expect(page).toContain(`decree_token_connections{token="${id}"} 23\n`)
      expect(page).toContain('decree_program_calls_total{program="shop.find"} 1\n')
      expect(page).not.toContain('"job"')
    }
    const seenByJob = await administer({ servers: address, token: job.secret }).doctor(PATIENT)
    expect(JSON.stringify(seenByJob)).not.toMatch(/token job/)

    expect(await command('token', 'suspend', 'job')).toMatchObject({ status: 0, stdout: 'job is suspended\n' })
    await expect(db.call('shop.find')).rejects.toMatchObject({ code: 'not_allowed' })
    await waitFor('the connections to close', async () => (await connectionsOfJob()) === 0)
    await expect(admin.tokens.suspend('ops', PATIENT)).rejects.toThrow('the last token that allows administration')
    await expect(admin.tokens.extend('job', new Date(Date.now() + 60_000), PATIENT)).rejects.toThrow(
      'already valid for longer',
    )
    expect((await command('token', 'extend', 'job', '--expires', 'never')).status).toBe(0)
    expect((await command('token', 'list')).stdout).toMatch(new RegExp(`job .* never .* suspended +${id}`))

    const headers = { authorization: `Bearer ${secret}`, 'content-type': 'application/json' }
    const resumed = await fetch(`http://${http}/v1/tokens/job`, {
      method: 'PATCH',
      headers,
      body: '{"suspended":false}',
    })
    expect(resumed.status).toBe(200)
    expect((await db.call('shop.find')).value).toBe(1)
    await Promise.all(leaked.map((each) => each.close()))
  } finally {
    await cluster.stop()
  }
})
