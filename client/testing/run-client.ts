import { PassThrough } from 'node:stream'
import { text as readAll } from 'node:stream/consumers'
import { clientCommand } from '../cli/command.ts'

/** Runs the `client` command and returns its exit status and output. `input` is its standard input. */
export async function runClient(args: readonly string[], input: string | Uint8Array = '') {
  const stdin = new PassThrough()
  const stdout = new PassThrough()
  const stderr = new PassThrough()
  stdin.end(input)
  // Start reading the output now. Otherwise the command would block once the stream buffers are full.
  const output = Promise.all([readAll(stdout), readAll(stderr)])
  const status = await clientCommand(args, { stdin, stdout, stderr })
  stdout.end()
  stderr.end()
  const [outputText, errorText] = await output
  return { status, stdout: outputText, stderr: errorText }
}
