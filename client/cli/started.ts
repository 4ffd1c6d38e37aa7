import { basename, isAbsolute, relative } from 'node:path'
import { setExecutableNames } from '../admin/command-lines.ts'

/** How the current process was invoked, for use in suggested commands. */
export interface Invocation {
  /** The path of the running script, from `process.argv[1]`. */
  readonly script: string
  /** The environment variables, used to detect whether npm or npx started the process. */
  readonly env: Readonly<Record<string, string | undefined>>
  readonly directory: string
}

/**
 * Returns the shell command that runs a Decree executable. The command matches how the user started this process:
 * through npm or npx, by path, or by name.
 */
export function executableCommand(program: 'client' | 'server', { script, env, directory }: Invocation): string {
  if (env.npm_lifecycle_event === 'client') return `npm run ${program} --`
  if (basename(script) === 'decree-client') {
    return `${env.npm_command === 'exec' ? 'npx ' : ''}decree-${program}`
  }
  const [, dist] = /^(.*[\\/]dist[\\/])client[\\/]main\.js$/.exec(script) ?? []
  if (dist === undefined) return `decree-${program}`
  const path = `${dist}${program === 'client' ? 'client' : 'node'}/main.js`
  const near = relative(directory, path)
  return `node ${near.startsWith('..') || isAbsolute(near) ? path : near}`
}

/**
 * Detects how the user started this process, so that messages can suggest matching commands. For example, a user who
 * ran npx is shown npx commands.
 */
export function detectExecutableNames(): void {
  const started: Invocation = { script: process.argv[1] ?? '', env: process.env, directory: process.cwd() }
  setExecutableNames({ client: executableCommand('client', started), server: executableCommand('server', started) })
}
