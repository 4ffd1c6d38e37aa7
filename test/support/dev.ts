import { spawn } from 'node:child_process'
import { freePort } from '../../proto/testing/addresses.ts'
import { CLIENT, killAndWait } from './commands.ts'
import { waitFor } from './wait.ts'

/** Starts `decree-client dev` in `cwd`. Its node gets free ports, unless `args` say otherwise. */
export async function startDev(cwd: string, args: readonly string[], env: NodeJS.ProcessEnv = {}) {
  const ports = args.includes('--server-ip')
    ? []
    : ['--port', `${await freePort('127.0.0.1')}`, '--http', `${await freePort('127.0.0.1')}`]
  const child = spawn(process.execPath, [CLIENT, 'dev', ...ports, ...args], { cwd, env: { ...process.env, ...env } })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.setEncoding('utf8').on('data', (text) => (output += text))
  return {
    child,
    /** The output that `take` has not removed. */
    rest: () => output,
    /** Waits for a match, removes it from the output, and returns it or its first group. */
    take: (pattern: RegExp) =>
      waitFor(String(pattern), () => {
        const match = pattern.exec(output)
        if (match === null) throw new Error(`the output is:\n${output}`)
        output = output.replace(pattern, '')
        return match[1] ?? match[0]
      }),
    [Symbol.asyncDispose]: () => killAndWait(child),
  }
}
