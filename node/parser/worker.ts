// Entry point of the parser thread. Parses one job at a time.
import { parentPort } from 'node:worker_threads'
import { type ParseJob, parseReusingDeclarations } from '../../lang/index.ts'

parentPort?.on('message', (job: ParseJob) => parentPort?.postMessage(parseReusingDeclarations(job)))
