import { fork } from 'node:child_process'
import { once } from 'node:events'
import { killAndWait } from '../../test/support/commands.ts'
import type { Stage } from '../stage.ts'
import type { Commands, Target } from './client-process.ts'

/** Runs a command in an application's process. Only one command may be in progress. */
export type Client = <Name extends keyof Commands>(
  name: Name,
  ...args: Parameters<Commands[Name]>
) => Promise<Awaited<ReturnType<Commands[Name]>>>

export async function startClient(stage: Stage, target: Target): Promise<Client> {
  const child = fork(new URL('client-process.js', import.meta.url), [JSON.stringify(target)])
  await stage.withCleanup(Promise.resolve(child), killAndWait)
  const died = once(child, 'exit').then(() => Promise.reject(new Error('A client exited unexpectedly.')))
  const answer = async () => (await Promise.race([once(child, 'message'), died]))[0].answer
  await answer()
  return (...command: unknown[]) => {
    child.send(command)
    return answer()
  }
}
