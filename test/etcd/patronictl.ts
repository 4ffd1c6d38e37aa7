import { runCommand } from '../support/commands.ts'
import { PatroniCluster } from './patroni-cluster.ts'

const COMMANDS = [
  'list',
  'pause --wait',
  'resume --wait',
  'edit-config --force --set maximum_lag_on_failover=1000000',
  'switchover --force --candidate server-2',
  'topology',
  'history',
]

/**
 * Starts two Patroni servers and runs the `patronictl` commands in `COMMANDS`, including a switchover. Returns the
 * output, after masking the parts that vary between runs.
 */
export async function patronictlSession(etcd: readonly string[]): Promise<string> {
  await using patroni = await PatroniCluster.create(2, etcd, 30)
  // Start the servers sequentially, so that the first becomes the primary.
  for (const address of patroni.addresses) {
    patroni.start(address)
    await patroni.leader()
  }
  const file = patroni.configuration(patroni.addresses[0] ?? '')
  let output = ''
  for (const command of COMMANDS) {
    const { status, stdout } = await runCommand(['patronictl', '--config-file', file, ...command.split(' ')])
    output += `$ patronictl ${command}\n${masked(stdout)}\nExit status: ${status}\n`
    await patroni.leader()
  }
  return output
}

function masked(output: string): string {
  return (
    output
      // Drop the status table after the switchover message, because its contents depend on the other server's progress.
      .replace(/(switched over to \S+).*/s, '$1')
      .replace(/\d{4}-\d\d-\d\d[ T][\d:.+]+/g, 'TIME')
      .replace(/127(\.\d+){3}:\d+/g, 'ADDRESS')
      .replace(/\d{8,}/g, 'POSITION')
      // Collapse the padding, because column widths depend on the addresses.
      .replace(/([ -])\1+/g, '$1')
  )
}
