import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { readPage } from '../docs/blocks.ts'

/** A command from a documentation page, and the output shown below it. */
export interface DocumentedCommand {
  readonly command: string
  readonly output: string
}

/**
 * Returns the `curl` commands in one section of a documentation page, in order. Each command starts with `$ `, and may
 * continue over several lines.
 */
export function curlsIn(path: string, heading: string): readonly DocumentedCommand[] {
  const [, below = ''] = readPage(path).text.split(`\n## ${heading}\n`)
  const [section = ''] = below.split('\n## ')
  const pattern = /^\$ (curl (?:.*\\\n)*.*)\n((?:(?!\$ |```).+\n)*)/gm
  return [...section.matchAll(pattern)].map(([, command = '', output = '']) => ({ command, output: output.trimEnd() }))
}

/**
 * Runs a `curl` command as written, except that it connects to `address` instead of `localhost`. The request still
 * names `localhost` as its host. Returns the response body.
 */
export async function curl(command: string, address: (port: string) => string): Promise<string> {
  const [, port = '80'] = /\blocalhost:(\d+)/.exec(command) ?? []
  const options = `--silent --show-error --max-time 30 --connect-to localhost:${port}:${address(port)}`
  const { stdout } = await promisify(execFile)('sh', ['-c', command.replace(/^curl /, `curl ${options} `)])
  return stdout
}
