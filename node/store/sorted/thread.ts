import { Worker } from 'node:worker_threads'
import { closedError, StoreError, type StoreErrorCode } from '../errors.ts'
import type { Jobs } from './jobs.ts'
import type { Settings } from './settings.ts'

export interface WorkerData {
  readonly place: string
  readonly settings: Settings
}

/** A call without an id has no reply. */
export interface Call {
  readonly method: keyof Jobs
  readonly args: readonly unknown[]
  readonly id?: number
}

/** Cloning an error loses its class and its other properties, so they are sent separately. */
export type Reply =
  | { readonly corrected: string }
  | { readonly id: number; readonly value: unknown }
  | { readonly id: number; readonly error: Error; readonly properties: { name?: string; code?: string } }

/** Runs `LocalJobs` in a worker thread. `script` is the built worker.ts. */
export function startThread(script: URL, workerData: WorkerData, onCorrected: (name: string) => void): Jobs {
  // The thread must inherit neither this process's flags nor its stdout. See `Parser`.
  const worker = new Worker(script, { execArgv: [], stdout: true, stderr: true, workerData })
  const pending = new Map<number, { resolve(value: never): void; reject(error: unknown): void }>()
  let lastId = 0
  let failure: Error | undefined
  const end = (error: Error): void => {
    failure ??= error
    for (const { reject } of pending.values()) reject(failure)
  }
  worker.on('error', end).on('exit', () => end(closedError(workerData.place)))
  worker.on('message', (reply: Reply) => {
    if ('corrected' in reply) return onCorrected(reply.corrected)
    const caller = pending.get(reply.id)
    pending.delete(reply.id)
    if ('value' in reply) caller?.resolve(reply.value as never)
    else if (reply.properties.name !== 'StoreError') caller?.reject(Object.assign(reply.error, reply.properties))
    else caller?.reject(new StoreError(reply.properties.code as StoreErrorCode, reply.error.message))
  })
  const send = (call: Call, moved: ArrayBuffer[] = []): void => worker.postMessage(call, moved)
  const call = (method: keyof Jobs, ...args: unknown[]): Promise<never> =>
    new Promise((resolve, reject) => {
      if (failure !== undefined) return reject(failure)
      pending.set(++lastId, { resolve, reject })
      send({ method, args, id: lastId })
    })
  return {
    // Small buffers share a pool, which cannot be transferred.
    stage: (block) =>
      send({ method: 'stage', args: [block] }, block.length > Buffer.poolSize ? [block.buffer as ArrayBuffer] : []),
    clearStaged: () => send({ method: 'clearStaged', args: [] }),
    attach: () => send({ method: 'attach', args: [] }),
    abort: () => send({ method: 'abort', args: [] }),
    writeStaged: (...args) => call('writeStaged', ...args),
    encodeStaged: (...args) => call('encodeStaged', ...args),
    merge: (...args) => call('merge', ...args),
    check: (...args) => call('check', ...args),
    read: (...args) => call('read', ...args),
    saveList: (...args) => call('saveList', ...args),
    close: async () => void (await worker.terminate()),
  }
}
