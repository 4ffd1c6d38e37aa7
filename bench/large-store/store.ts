import type { Processes } from '../../test/support/cluster.ts'
import { runCommand } from '../../test/support/commands.ts'

/** The time limit of every wait. */
export const WAIT_MS_MAX = 60 * 60_000

/** A node that joins a cluster. Its peers connect to `advertised`, which is either `listen` or a proxy. */
export interface NewNode {
  readonly listen: string
  readonly advertised: string
}

/** A three-node cluster. */
export interface Store {
  readonly nodes: Processes
  /** Starts the nodes, from a backup if one is given. Resolves once every node has all the data. */
  start(backup?: string): Promise<void>
  /** Resolves once every node has applied all acknowledged writes. */
  catchUp(): Promise<void>
  load(entries: Iterable<readonly [key: string, value: string]>): Promise<unknown>
  put(key: string, value: string): Promise<unknown>
  /** Starts a fourth node, and waits until it is a member with all the data. Returns a function that removes it. */
  join(node: NewNode): Promise<() => Promise<void>>
  /** Waits for a leader, and returns its address. */
  leader(): Promise<string>
  /** Starts a node that has stopped, and waits until it responds. */
  startAgain(address: string): Promise<unknown>
  backup(file: string): Promise<unknown>
  stop(): Promise<void>
}

/** Runs a command and returns its output. Throws an Error if the command fails. */
export async function outputOf(...command: string[]): Promise<string> {
  const { status, stdout, stderr } = await runCommand(command, { msMax: WAIT_MS_MAX })
  if (status !== 0) throw new Error(`${command.join(' ')} exited with ${status}: ${stdout}${stderr}`)
  return stdout
}
