import { serveInThread } from '../shared/in-thread.ts'
import { createApp } from './app.ts'
import { listen } from './listen.ts'

await serveInThread(async (options, log, callNode) => {
  const app = await createApp(options, log, callNode)
  await listen(app, options.address, log)
  return () => app.close()
})
