import { fork } from 'node:child_process'
import { once } from 'node:events'
import { runningPid } from '../../test/harness/systems/system.ts'
import { killAndWait } from '../../test/support/commands.ts'
import type { Pausable } from '../builds/pausable.ts'
import type { Stage } from '../stage.ts'

type AnyCommands = Record<string, (argument: never) => unknown>

/** Runs a command in an application's process. Only one command may be in progress. */
export type Client<Commands extends AnyCommands> = <Name extends keyof Commands>(
  name: Name,
  ...args: Parameters<Commands[Name]>
) => Promise<Awaited<ReturnType<Commands[Name]>>>

/** Starts `script`, which receives `target` as JSON in its first argument, and must call `serveCommands`. */
export async function startClient<Commands extends AnyCommands>(
  stage: Stage,
  script: URL,
  target: object,
  group?: Pausable,
): Promise<Client<Commands>> {
  const child = fork(script, [JSON.stringify(target)], { env: { ...process.env, LD_PRELOAD: group?.library } })
  group?.pids.add(runningPid(child.pid))
  await stage.withCleanup(Promise.resolve(child), killAndWait)
  const died = once(child, 'exit').then(() => Promise.reject(new Error('A client exited unexpectedly.')))
  const answer = async () => (await Promise.race([once(child, 'message'), died]))[0].answer
  await answer()
  return (...command: unknown[]) => {
    child.send(command)
    return answer()
  }
}

/** Runs commands at the parent's request. The process exits on the first error. */
export function serveCommands(commands: AnyCommands): void {
  process.on('disconnect', () => process.exit(0))
  process.on('message', async ([name, argument]: [string, never]) => {
    process.send?.({ answer: await commands[name]?.(argument) })
  })
  process.send?.({})
}
