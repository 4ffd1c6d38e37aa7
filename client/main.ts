#!/usr/bin/env node
import type { Writable } from 'node:stream'
import { disableFastApiCalls } from '../proto/util/platform.ts'
import { clientCommand } from './cli/command.ts'
import { exitOnOutputError } from './cli/output-errors.ts'
import { detectExecutableNames } from './cli/started.ts'
import { exitWithUsage } from './cli/usage.ts'

disableFastApiCalls()
exitOnOutputError()
detectExecutableNames()
process.exitCode = await clientCommand(process.argv.slice(2), process).catch(exitWithUsage)
await Promise.all([waitForFlush(process.stdout), waitForFlush(process.stderr)])
// Exit explicitly. Otherwise a pending connection attempt to an unresponsive host would keep the process alive for
// minutes.
process.exit()

/** Resolves once the stream has been flushed or has failed. */
function waitForFlush(stream: Writable): Promise<void> {
  return new Promise((resolve) => {
    stream.write('', () => resolve())
  })
}
