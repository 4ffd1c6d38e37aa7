import { serveInThread } from '../shared/in-thread.ts'
import { serveEtcd } from './server.ts'

await serveInThread(serveEtcd)
