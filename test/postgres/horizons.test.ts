import { expect, onTestFinished, test } from 'vitest'
import { Connector } from '../../node/postgres/connector.ts'
import { PostgresServer } from '../support/postgres-server.ts'

test('a watch that starts after a slow write includes an older transaction that committed during the write', async () => {
  const server = await PostgresServer.start()
  onTestFinished(() => server.stop())
  const connector = await Connector.at({ url: server.url() })
  const connect = async () => {
    const connection = await connector.open()
    onTestFinished(() => connection.close())
    return connection
  }
  const beginWrite = async () => {
    const connection = await connect()
    await connection.begin(connection.statements.begin)
    const [head] = await connection.run(connection.statements.head)
    return { revision: Number(head?.revision), commit: () => connection.commit() }
  }
  const sampler = await connect()
  const sampleTwice = async () => {
    await sampler.ordering.sampleHorizon()
    await sampler.ordering.sampleHorizon()
  }

  await sampleTwice()
  const older = await beginWrite()
  const slow = await beginWrite()
  await older.commit()
  await sampleTwice()
  await slow.commit()

  const unseen = connector.horizons.knownAt(slow.revision)?.unseen
  expect(unseen?.some(([first, last]) => first <= older.revision && older.revision <= last)).toBe(true)
})
