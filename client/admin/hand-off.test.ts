import { promisify } from 'node:util'
import { Server, ServerCredentials } from '@grpc/grpc-js'
import { expect, it, onTestFinished } from 'vitest'
import { MemberStatus, StatusResponse, type StoreServer, StoreService } from '../../proto/gen/decree/v1/store.ts'
import { credentialsOf } from '../access.ts'
import { handOff } from './hand-off.ts'

it('waits for the end of an election', async () => {
  const server = new Server()
  onTestFinished(() => server.forceShutdown())
  const port = await promisify(server.bindAsync.bind(server))('127.0.0.1:0', ServerCredentials.createInsecure())
  const address = `127.0.0.1:${port}`
  const id = '1'.repeat(16)
  const members = [{ ...MemberStatus.decode(new Uint8Array()), id, address }]
  const node = { ...StatusResponse.decode(new Uint8Array()), id, address, cluster: 'c', ballot: 1, members }
  const states = [{ role: 'candidate' }]
  const status: StoreServer['status'] = (_call, respond) =>
    respond(null, { ...node, ...(states.shift() ?? { role: 'leader', leader: id }) })
  server.addService({ status: StoreService.status }, { status })
  const result = await handOff({ servers: [address], credentials: credentialsOf({}) }, address, 60_000)
  expect(result).toEqual({ from: address, leader: address })
})
