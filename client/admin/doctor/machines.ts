import { msText } from '../../../proto/util/number-text.ts'
import { sizeText } from '../../../proto/util/size.ts'
import { type CallerTotals, callersOf, callerText } from '../callers.ts'
import { clientLine } from '../command-lines.ts'
import { certificateFault, clockFault, deletedFilesFault, timeFault } from '../remarks.ts'
import { countText, listText, sentence } from '../words.ts'
import { earlierStatus, type Rule, runningMembers, slowDisksOf, tokenLine } from './view.ts'

/**
 * The minimum free memory for a node. A heavily loaded node can need this much for queued requests, responses and
 * compiled programs.
 */
const MEMORY_BYTES_MIN = 256 * 2 ** 20
/** Warn when a node uses this fraction of its memory. Backups, repairs and the page cache need the rest. */
const MEMORY_WARNING_FRACTION = 0.7
/** Warn when a node has used this fraction of its connection limit. */
const CONNECTIONS_WARNING_FRACTION = 0.9
/** How long a loss in the audit log is reported. */
const AUDIT_LOSS_REPORT_MS = 24 * 3_600_000

export const fullDisks: Rule = (view) =>
  runningMembers(view).flatMap(({ address, held }) => {
    if (held === undefined || held.warning === '') return []
    return {
      code: held.isFull ? 'disk-full' : 'disk-nearly-full',
      nodes: [address],
      observed: `${held.warning}.`,
      effect: held.isFull
        ? 'The whole cluster rejects writes that increase the amount of data. Reads and deletes work.'
        : 'The cluster works. When this node is full, the whole cluster rejects writes that increase the amount of data.',
      remedy: held.isFull
        ? 'First stop the caller that fills the store; `top` shows whose writes fail. Then free up space as described. ' +
          'Writes are accepted again within seconds, without a restart. Only a new value of --max-bytes needs one.'
        : 'Free up space as described, before that happens.',
    }
  })

export const deletedFiles: Rule = (view) =>
  view.servers.flatMap((server) =>
    deletedFilesFault(server).map(({ text, isSaved }) => ({
      code: 'files-deleted',
      nodes: [server.address],
      observed: sentence(text),
      effect: isSaved
        ? 'Nothing is lost. However, if it happens again and the machine fails at that moment, this node loses its data.'
        : 'The data exists only as long as this node runs. The node does not vote until the data is saved.',
      remedy: isSaved
        ? 'Find out which process or user is deleting the files, fix the cause, and then restart the node.'
        : 'Do not stop the node. Make sure that it can write to its data directory; it then saves its data automatically. ' +
          'Until then, make a backup:',
      commands: isSaved ? [] : [clientLine([server.address], 'backup --survivors decree.backup')],
    })),
  )

export const incompleteAuditLogs: Rule = (view) =>
  view.servers.flatMap((server) => {
    const lostMs = server.reached ? server.status.auditLostMs : undefined
    if (lostMs === undefined || Date.now() - lostMs > AUDIT_LOSS_REPORT_MS) return []
    return {
      code: 'audit-incomplete',
      nodes: [server.address],
      observed: `${server.address} dropped audit lines, or restarted after a crash, at ${new Date(lostMs).toISOString()}.`,
      effect: 'The data is safe, but the logs may not show who made some changes.',
      remedy:
        'Search the audit log for "lost", and the log of the node for "dropped". Free up disk space or repair the log ' +
        'collector if necessary. This finding disappears 24 hours after the last loss.',
    }
  })

export const wrongClocks: Rule = (view) =>
  view.servers.flatMap((server) =>
    clockFault(server).map((fault) => ({
      code: 'clock-off',
      nodes: [server.address],
      observed: sentence(fault),
      effect: 'The data is safe, but this node cannot remain the leader, so the others have more work.',
      remedy:
        'Set the clock of that machine, and synchronize it with a time server (NTP). With systemd, this command does both:',
      commands: ['timedatectl set-ntp true'],
    })),
  )

/**
 * Reports when cluster time is ahead of wall-clock time. This happens if a majority of the nodes have fast clocks.
 * Cluster time never goes backward, so it stays ahead for a while even after the clocks are corrected.
 */
export const wrongTime: Rule = (view) =>
  timeFault(view.servers).map((fault) => {
    const nodes = runningMembers(view).map(({ address }) => address)
    return {
      code: 'time-ahead',
      nodes,
      observed: `${sentence(fault)} A majority of the clocks were wrong at some point.`,
      effect:
        'Until then, `now()` returns times in the future, and locks, sessions and keys with a `ttl` last up to twice as ' +
        'long.',
      remedy:
        'If that is soon enough, wait. Otherwise check the clocks, and move the data to a new cluster, which has the right ' +
        'time: stop all writes, make a backup, and restore it there. The backup adjusts expiry times to real time.',
      commands: [clientLine(nodes, 'backup decree.gz'), clientLine(['NEW'], 'restore decree.gz')],
    }
  })

export const expiringCertificates: Rule = (view) =>
  view.servers.flatMap((server) =>
    certificateFault(server).map((fault) => ({
      code: 'certificate-expires',
      nodes: [server.address],
      observed: sentence(fault),
      effect:
        'Once the certificate has expired, other nodes and clients refuse to connect to the node, and it cannot restart.',
      remedy: 'Replace the --tls-cert and --tls-key files. The node reloads them automatically. With your own CA:',
      commands: [clientLine([], `cert node ${server.address}`)],
    })),
  )

export const constantlySlowDisks: Rule = (view) => {
  const slow = slowDisksOf(view)
  if (slow.size === 0) return []
  const descriptions = Array.from(slow, ([address, ms]) => `${msText(ms)} on ${address}`)
  return {
    code: 'disk-slow',
    nodes: [...slow.keys()],
    observed: `Disks are slow: a typical write takes ${listText(descriptions)}.`,
    effect:
      'A node responds to nothing during such a write, so it can fall behind or appear unreachable. Calls are slow while ' +
      'it leads, or if a majority needs its vote. A leader hands off if another member has a much faster disk.',
    remedy:
      'Find out what else uses the disk of that machine, for example with the command below, and check whether the disk ' +
      'is throttled or failing. Move the other load or the data directory to another disk.',
    commands: ['iostat -x 1'],
  }
}

/**
 * Reports nodes whose disk syncs are slow enough to trigger an election. A leader sends nothing during a sync, so a
 * slow sync lengthens the gap between heartbeats. If that gap exceeds the `--suspect` timeout, the followers elect a
 * new leader.
 */
export const slowDisks: Rule = (view) => {
  const reported = slowDisksOf(view)
  const slow = runningMembers(view).flatMap(({ address, process }) => {
    const { syncs, settings } = process ?? {}
    if (syncs === undefined || settings === undefined || reported.has(address)) return []
    const patienceMs = settings.suspectMs - settings.heartbeatMs
    return syncs.longestMs < patienceMs ? [] : [{ address, ...syncs, ...settings, patienceMs }]
  })
  if (slow.length === 0) return []
  const descriptions = slow.map(({ address, longestMs, medianMs }) => {
    return `up to ${msText(longestMs)} on ${address} (median ${msText(medianMs)})`
  })
  const patienceMs = Math.min(...slow.map((node) => node.patienceMs))
  const wantedMs = Math.max(...slow.map(({ longestMs, heartbeatMs }) => 2 * longestMs + heartbeatMs))
  return {
    code: 'disk-slow',
    nodes: slow.map(({ address }) => address),
    observed: `Disks are slow at times: in the last minute, a write took ${listText(descriptions)}.`,
    effect:
      `Clients wait for such a write. If it takes ${msText(patienceMs)} or longer on the leader, the other nodes assume that the ` +
      'leader has failed and elect another one.',
    remedy:
      'Find out what else uses the disk of that machine, for example with the command below, and move it or the data ' +
      'directory to another disk. If that is impossible, start all nodes with ' +
      `--suspect ${Math.ceil(wantedMs / 50) * 50}ms: failures are then noticed later.`,
    commands: ['iostat -x 1'],
  }
}

export const lowMemory: Rule = (view) =>
  runningMembers(view).flatMap((node) => {
    const { address, process } = node
    if (process === undefined) return []
    // `doctor` samples each node's status twice. Use the higher reading, because uncollected garbage can briefly reduce
    // free memory.
    const freeMemoryBytes = Math.max(process.freeMemoryBytes, earlierStatus(view, node)?.process?.freeMemoryBytes ?? 0)
    if (freeMemoryBytes >= MEMORY_BYTES_MIN) return []
    return {
      code: 'memory-low',
      nodes: [address],
      observed: `${address} has little memory left: ${sizeText(freeMemoryBytes)}.`,
      effect:
        `With many callers, a node needs up to ${sizeText(MEMORY_BYTES_MIN)} more. Without that memory, the system kills the node ` +
        'or becomes very slow.',
      remedy:
        'Find out what is using the memory on that machine and stop or move it, or add memory to the machine or container. If the node runs with --max-old-space-size, also raise that.',
      commands: ['ps aux --sort=-rss | head'],
    }
  })

/** A large store needs more notice than `lowMemory` provides, because moving it to a larger machine takes time. */
export const outgrownMemory: Rule = (view) =>
  runningMembers(view).flatMap(({ address, process, held }) => {
    const maxBytes = process?.memoryMaxBytes ?? 0
    if (held === undefined || maxBytes === 0 || held.memoryBytes < MEMORY_WARNING_FRACTION * maxBytes) return []
    return {
      code: 'memory-outgrown',
      nodes: [address],
      observed: `${address} uses ${sizeText(held.memoryBytes)} of the ${sizeText(maxBytes)} of memory that are available to it.`,
      effect:
        'A node keeps all keys in memory, including index entries, and needs more during a backup or a repair. At the limit, ' +
        'the system kills the node, which may then be unable to start.',
      remedy:
        `Give the machine or container at least ${sizeText(2 * held.memoryBytes)}, one node at a time, or delete keys or unused ` +
        'indexes. See "Sizing" in docs/operating/deployment.md.',
    }
  })

/** The share of a node's connections from which one caller is named. */
const LEAK_SHARE = 0.5

export const lowFileLimit: Rule = (view) =>
  runningMembers(view).flatMap(({ address, process, load }) => {
    if (process === undefined) return []
    const { clients, clientsMax, filesMax, filesReserved } = process
    const isTight = filesMax > 0 && clientsMax + filesReserved > filesMax
    if (!isTight && (clientsMax === 0 || clients < CONNECTIONS_WARNING_FRACTION * clientsMax)) return []
    const limit = `its limit on open files is ${filesMax.toLocaleString('en-US')}`
    const taken = `${countText(clients, 'connection')} of ${clientsMax.toLocaleString('en-US')} allowed`
    const isMany = ({ connections }: CallerTotals) => connections >= LEAK_SHARE * clientsMax
    const most = load?.callers.find((caller) => caller.kind !== 'certificate' && isMany(caller))
    const token = most && tokenOf(most, callersOf(view.servers).filter(isMany))
    const cause = most ? ` ${sentence(`${callerText(most)} has ${most.connections} of them`)}` : ''
    const raise =
      'the limit, and restart the node: `LimitNOFILE=65536` in its systemd unit, `--ulimit nofile=65536` for Docker, or '
    const fix = token
      ? {
          remedy: `The token ${token.name} has ${token.connections} connections to the cluster. If it needs them, raise ${raise}\`ulimit -n 65536\` in a shell. If its client leaks them, restart that client, or shut it out:`,
          commands: [tokenLine(view, `suspend ${token.name}`)],
        }
      : {
          remedy: `${most ? 'If that client leaks connections, restart it. Otherwise raise' : 'Raise'} ${raise}in the shell that starts it:`,
          commands: ['ulimit -n 65536'],
        }
    return {
      code: 'connections-low',
      nodes: [address],
      observed: `${address} has ${clients >= clientsMax ? 'no' : 'little'} capacity for more clients: ${taken}, because ${limit}.${cause}`,
      effect: isTight
        ? 'At the limit, new clients are rejected. If the node cannot open its own files either, it exits.'
        : 'At the limit, new clients are rejected. They connect to another node, if one has capacity.',
      ...fix,
    }
  })

/**
 * Returns the totals of the token that `caller` uses, if only one of `suspects` fits. Standby connections make no calls,
 * so only the node that a client uses knows its token. The other nodes report its address.
 */
function tokenOf(caller: CallerTotals, suspects: readonly CallerTotals[]): CallerTotals | undefined {
  const tokens = suspects.filter(({ kind, name }) => kind === 'token' && name !== '')
  if (caller.kind === 'token') return tokens.find(({ name }) => name === caller.name)
  return tokens.length === 1 ? tokens[0] : undefined
}
