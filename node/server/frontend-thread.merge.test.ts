import { describe, expect, it, vi } from 'vitest'
import type { ServingOptions } from '../../proto/wire/frontend-options.ts'
import { FrontendThread } from './frontend-thread.ts'

const OPTIONS: ServingOptions = {
  address: '127.0.0.1:0',
  servers: ['127.0.0.1:50051'],
  tls: null,
  origins: [],
  connectionsMax: 10,
  version: '0.0.0',
}

/**
 * Creates a `FrontendThread` that runs `code` instead of the HTTP server. In `code`, `node` is the parent message port.
 */
function threadOf(code: string) {
  const logged: string[] = []
  const say = (_fields: object, message: string) => void logged.push(message)
  const script = `data:text/javascript,${encodeURIComponent(`${IMPORT_PARENT_PORT}${code}`)}`
  return { thread: new FrontendThread({ name: 'HTTP', script }, OPTIONS, { info: say, warn: say, error: say }), logged }
}

const IMPORT_PARENT_PORT = `import { parentPort as node } from 'node:worker_threads'\n`
const LISTENING = `node.postMessage({ type: 'listening' })\n`
const until = (condition: () => void) => vi.waitFor(condition, { timeout: 50_000, interval: 5 })

describe('FrontendThread', () => {
  it('is restarted when it dies', async () => {
    const { thread, logged } = threadOf(`${LISTENING}setTimeout(() => { throw new Error('broken') }, 1)`)
    await thread.open()
    await until(() => {
      expect(logged).toContain('the thread that serves HTTP has died; restarting it')
      expect(logged).toContain('serving HTTP again')
    })
    await thread.close()
  })

  it('reports why it cannot listen', async () => {
    const { thread } = threadOf(`node.postMessage({ type: 'refused', why: 'another process is using it' })`)
    await expect(thread.open()).rejects.toThrow(/^another process is using it$/)
    const broken = threadOf(`throw new Error('broken')`)
    await expect(broken.thread.open()).rejects.toThrow(/^broken$/)
  })

  it('has its calls rejected while the node is starting', async () => {
    const call = `
      const { port1, port2 } = new MessageChannel()
      port1.onmessage = ({ data }) => node.postMessage({ type: 'log', level: 'info', fields: {}, message: data.ending.details })
      node.postMessage({ type: 'call', call: { method: 'session', token: '', port: port2 } }, [port2])\n`
    const { thread, logged } = threadOf(`node.on('message', () => process.exit())${call}${LISTENING}`)
    await thread.open()
    await until(() => expect(logged).toEqual(['this node is starting.']))
    await thread.close()
  })

  it('is terminated if it does not exit on request', async () => {
    const { thread, logged } = threadOf(`node.on('message', () => { for (;;) ; })\n${LISTENING}`)
    await thread.open()
    await thread.close()
    expect(logged).toEqual([])
  })
})
