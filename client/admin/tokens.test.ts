import { type Metadata, Server, type sendUnaryData, status } from '@grpc/grpc-js'
import { expect, it } from 'vitest'
import {
  type AddTokenRequest,
  AdminService,
  StoreService,
  type TokensResponse,
} from '../../proto/gen/decree/v1/store.ts'
import { listen } from '../../proto/testing/addresses.ts'
import { PLAIN_CREDENTIALS } from '../../proto/transport/channel.ts'
import { hashOfSecret } from '../../proto/util/secret.ts'
import { addToken } from './tokens.ts'

const NO_TOKEN = { code: status.UNAUTHENTICATED, details: 'this cluster can only be used with an access token.' }

it("returns the first token's secret even if the connection breaks after the cluster has added the token", async () => {
  let added: Buffer | undefined
  const rejected = (_call: unknown, send: sendUnaryData<never>) => send(NO_TOKEN)
  const addOne = (
    { request, metadata }: { readonly request: AddTokenRequest; readonly metadata: Metadata },
    send: sendUnaryData<TokensResponse>,
  ) => {
    const { token, hash } = request
    if (added === undefined) {
      added = hash
      return send({ code: status.UNAVAILABLE, details: 'read ECONNRESET' })
    }
    const [header = ''] = metadata.get('authorization')
    if (!hashOfSecret(String(header).replace('Bearer ', '')).equals(added)) return send(NO_TOKEN)
    send(null, { leader: '', why: '', temporary: false, tokens: token === undefined ? [] : [token] })
  }
  const server = new Server()
  server.addService(AdminService, {
    ...{ handOff: rejected, changeMembers: rejected, backup: () => {}, restore: rejected },
    ...{ addToken: addOne, revokeToken: rejected, listTokens: rejected },
  })
  server.addService(StoreService, { session: () => {}, execute: rejected, watch: () => {}, status: rejected })
  const address = await listen(server)
  try {
    const access = { servers: [address], credentials: PLAIN_CREDENTIALS }
    const { secret, isFirst } = await addToken(access, { name: 'ops', admin: true })
    expect([hashOfSecret(secret), isFirst]).toEqual([added, true])
  } finally {
    server.forceShutdown()
  }
})
