// Entry point of the parser thread. Parses one job at a time.
import { constants, getPriority, setPriority } from 'node:os'
import { parentPort } from 'node:worker_threads'
import { type ParseJob, parseReusingDeclarations } from '../../lang/index.ts'

// After a deployment, all nodes parse for seconds. If cores are scarce, votes and heartbeats must come first. Only on
// Linux does a priority belong to the thread instead of the process.
if (process.platform === 'linux') setPriority(Math.min(constants.priority.PRIORITY_LOW, getPriority() + 10))

parentPort?.on('message', (job: ParseJob) => parentPort?.postMessage(parseReusingDeclarations(job)))
