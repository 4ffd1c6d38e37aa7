// The entry point of the thread that `startThread` starts.
import { parentPort, workerData } from 'node:worker_threads'
import { EVENT_LOOP } from '../../shared/event-loop.ts'
import { directoryFiles } from './files.ts'
import { LocalJobs } from './jobs.ts'
import type { Call, Reply, WorkerData } from './thread.ts'

const { place, settings } = workerData as WorkerData
const send = (reply: Reply): void => parentPort?.postMessage(reply)
const jobs = new LocalJobs(directoryFiles(place), settings, EVENT_LOOP, (corrected) => send({ corrected }))

parentPort?.on('message', ({ method, args, id }: Call) => {
  const result: Promise<unknown> = Reflect.apply(jobs[method], jobs, args)
  if (id === undefined) return
  result.then(
    (value) => send({ id, value }),
    (error: Error) => send({ id, error, properties: { ...error } }),
  )
})
