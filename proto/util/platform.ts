import { setFlagsFromString } from 'node:v8'

/** Exits with status 2 on Windows, where a node can neither sync nor lock its data directory. */
export function exitOnWindows(): void {
  if (process.platform !== 'win32') return
  process.stderr.write('Decree servers need Linux, macOS or WSL.\n')
  process.exit(2)
}

/**
 * Newer versions of V8 abort the process if they discard optimized code during a fast call into Node.js, such as
 * `Buffer.compare`. Node.js 26.15 does so, and Node.js 20 does not. The setting affects the whole process, so the library
 * calls this function only before it runs a node or an engine in the application's process.
 */
export function disableFastApiCalls(): void {
  if (!process.versions.node.startsWith('20.')) setFlagsFromString('--no-turbo-fast-api-calls')
}
