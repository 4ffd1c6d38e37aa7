// Preloaded into a node by memory.ts. On SIGUSR2, prints the size of the main thread's live objects and buffers.
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

setFlagsFromString('--expose-gc')
const collectGarbage: () => void = runInNewContext('gc')

process.on('SIGUSR2', () => {
  collectGarbage()
  // V8 frees dead buffers in the background. A second collection waits for that work to finish.
  collectGarbage()
  const { heapUsed, external } = process.memoryUsage()
  process.stdout.write(`live bytes: ${heapUsed + external}\n`)
})
