import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { killAndWait, runCommand, SERVER } from '../support/commands.ts'
import { statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

/**
 * A script that prints the messages sent to a Unix datagram socket. It is written in Perl because Node.js does not
 * support these sockets.
 */
const RECEIVE = `
use Socket;
$| = 1;
socket(my $socket, PF_UNIX, SOCK_DGRAM, 0) or die $!;
bind($socket, sockaddr_un($ARGV[0])) or die $!;
print "bound\n";
while (defined recv($socket, my $message, 4096, 0)) { print "$message\n" }
`

/**
 * A shell wrapper that runs a command with `JOURNAL_STREAM` set, so that the command treats stdout as the systemd
 * journal.
 */
const IN_JOURNAL = 'JOURNAL_STREAM=$(stat -Lc %d:%i /proc/$$/fd/1) exec "$@"'

it('a node notifies systemd once it can serve, and prefixes each log line with its priority', async () => {
  const cluster = new ProcessCluster(await freeAddresses(2), () => ({
    prefix: ['env', `NOTIFY_SOCKET=${socket}`, 'sh', '-c', IN_JOURNAL, 'sh'],
    options: [],
  }))
  const socket = join(cluster.directory, 'notify')
  const systemd = spawn('perl', ['-e', RECEIVE, socket])
  try {
    let received = ''
    systemd.stdout.on('data', (data: Buffer) => (received += String(data)))
    await once(systemd.stdout, 'data')
    const [first = '', second = ''] = cluster.addresses
    cluster.start(first)
    await waitFor('the first node', () => cluster.output(first).includes('listening'))
    expect((await statusOf(first, false)).role).toBe('forming')
    // A node that notifies too early has started `systemd-notify` by now. Wait for any such child process to exit, and
    // then send a marker, which arrives after the child's message.
    const children = `/proc/${cluster.pid(first)}/task/${cluster.pid(first)}/children`
    await waitFor('the child processes to exit', () => readFileSync(children, 'utf8') === '')
    await runCommand(['env', `NOTIFY_SOCKET=${socket}`, 'systemd-notify', '--status=marker'])
    await waitFor('the marker', () => received.includes('STATUS=marker'))
    expect(received).not.toContain('READY=1')
    cluster.start(second)
    await waitFor('both messages', () => received.match(/^READY=1$/gm)?.length === 2)
    const lines = cluster.output(first).trimEnd().split('\n')
    // A node warns if its peer is slow to start.
    expect(lines.filter((line) => !/^(<6>\[.* INFO|<4>\[.* WARN): /.test(line))).toEqual([])
  } finally {
    await killAndWait(systemd)
    await cluster.stop()
  }
})

it('an invalid setting is logged to the journal with error priority', async () => {
  const { stderr } = await runCommand(['sh', '-c', IN_JOURNAL.replace('fd/1', 'fd/2'), 'sh', process.execPath, SERVER])
  expect(stderr).toMatch(/^<3>error: /)
})
