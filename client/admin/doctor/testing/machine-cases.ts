import { hashDefinition } from '../../../../lang/indexes/hash.ts'
import { callerLoad, withLoad } from './caller-cases.ts'
import { type Case, D, WITH_TOMBSTONES } from './case.ts'
import { A, B, C, healthy, settings } from './statuses.ts'

const HOUR_MS = 3_600_000

/** Test cases for machine, configuration and software problems, keyed by finding code. */
export const MACHINE_CASES = {
  'backup-old': [
    {
      servers: healthy(),
      backups: { directory: '/backups', latestMs: Date.now() - 5 * HOUR_MS, everyMs: 2 * HOUR_MS, future: 1 },
      fragments: [
        'The latest backup in /backups is 5 hours old, but one should be made every 2 hours.',
        'ignores 1 file with a date in the future',
      ],
      nodes: [],
    },
    {
      servers: healthy(),
      backups: { directory: "/ann's backups", latestMs: null, everyMs: null, future: 0 },
      fragments: ["There is no backup in /ann's backups."],
      nodes: [],
      commands: [`decree-client --server-ip ${A},${B},${C} backup --every 1h '/ann'\\''s backups'`],
    },
  ],
  'disk-full': [
    {
      servers: healthy({
        [B]: { held: { ...WITH_TOMBSTONES, tombstones: 0, isFull: true, warning: `${B} is full: delete something` } },
      }),
      fragments: [
        `${B} is full: delete something.`,
        'The whole cluster rejects writes that increase the amount of data.',
      ],
      nodes: [B],
    },
  ],
  'audit-incomplete': [
    {
      servers: healthy({ [B]: { auditLostMs: Date.now() - HOUR_MS }, [C]: { auditLostMs: Date.now() - 25 * HOUR_MS } }),
      fragments: [`${B} dropped audit lines`],
      nodes: [B],
    },
  ],
  'files-deleted': [
    {
      servers: healthy({ [B]: { process: { deletedFiles: { timeMs: 0, saved: true, why: '' } } } }),
      fragments: [
        `deleted the data files of ${B} at 1970-01-01T00:00:00Z while it was running, and it has rewritten them.`,
      ],
      nodes: [B],
    },
    {
      servers: healthy({ [B]: { process: { deletedFiles: { timeMs: 0, saved: false, why: 'no room.' } } } }),
      fragments: ['they have not been rewritten yet (no room).', 'Do not stop the node.'],
      nodes: [B],
      commands: [/backup --survivors/],
    },
  ],
  'data-differs': [
    {
      servers: healthy({ [B]: { faults: [{ key: 'a', session: '', other: C }] } }),
      fragments: [`${B} and ${C} hold different data: the key "a".`, 'programs may read wrong values', '--join'],
      nodes: [B, C],
    },
  ],
  'data-damaged': [
    {
      servers: healthy({ [B]: { faults: ['a', 'b'].map((key) => ({ key, session: '', other: '' })) } }),
      fragments: [`${B} cannot read the key "a" and 1 more`, 'Programs that need this data fail', 'Start all members'],
      nodes: [B],
    },
    {
      servers: healthy({ [A]: { faults: [{ key: 'a', session: '', other: '' }] } }, [A]),
      fragments: ['backup --skip-damaged'],
      nodes: [A],
      also: ['no-spare'],
    },
  ],
  'disk-nearly-full': [
    {
      servers: healthy({ [B]: { held: { ...WITH_TOMBSTONES, tombstones: 0, warning: `${B} is nearly full` } } }),
      fragments: [`${B} is nearly full.`],
      nodes: [B],
    },
  ],
  'disk-slow': [
    {
      // The leader is too slow to respond, even to its peers.
      servers: healthy({
        [A]: { why: 'no answer within 2000 ms', isTimeout: true },
        [B]: { peers: [{ address: A, silentMs: 2_500, roundTripMs: 700, syncMs: 600 }] },
        [C]: { peers: [{ address: A, silentMs: 2_600, roundTripMs: 700, syncMs: 1 }] },
      }),
      fragments: [`a typical write takes 600 ms on ${A}.`],
      nodes: [A],
      commands: ['iostat -x 1'],
    },
    {
      servers: healthy({ [C]: { syncMs: 100 } }),
      fragments: [`a typical write takes 100 ms on ${C}.`],
      nodes: [C],
    },
    {
      servers: healthy({ [B]: { process: { syncs: { count: 9, medianMs: 2.345, longestMs: 100 } } } }),
      fragments: [
        `a write took up to 100 ms on ${B} (median 2.3 ms).`,
        'If it takes 100 ms or longer',
        '--suspect 250ms',
      ],
      nodes: [B],
      commands: ['iostat -x 1'],
    },
  ],
  'memory-low': [
    {
      servers: healthy({ [B]: { process: { freeMemoryBytes: 100 * 2 ** 20 } } }),
      fragments: [`${B} has little memory left: 100 MiB.`, 'up to 256 MiB more'],
      nodes: [B],
      commands: [/^ps /],
    },
  ],
  'memory-outgrown': [
    {
      servers: healthy({ [B]: { held: { ...WITH_TOMBSTONES, tombstones: 0, memoryBytes: 3 * 2 ** 30 } } }),
      fragments: [`${B} uses 3 GiB of the 4 GiB`, 'at least 6 GiB'],
      nodes: [B],
    },
  ],
  'connections-low': [
    {
      servers: healthy({
        [B]: { process: { clients: 900 }, ...withLoad({ callers: [callerLoad({ name: 'job', connections: 870 })] }) },
      }),
      fragments: ['The token job has 870 of them.', 'shut it out'],
      nodes: [B],
    },
    {
      servers: healthy({
        [A]: withLoad({ callers: [callerLoad({ name: 'job', connections: 700 })] }),
        [B]: {
          process: { clients: 900 },
          ...withLoad({ callers: [callerLoad({ kind: 'address', name: '10.0.0.9', connections: 870 })] }),
        },
      }),
      fragments: ['The client at 10.0.0.9 has 870 of them.', 'The token job has 700 connections to the cluster.'],
      nodes: [B],
    },
    {
      servers: healthy({
        [A]: withLoad({ callers: [callerLoad({ name: 'shop', connections: 500 })] }),
        [B]: { process: { clients: 900 }, ...withLoad({ callers: [callerLoad({ name: 'job', connections: 870 })] }) },
      }),
      fragments: ['The token job has 870 of them.', 'The token job has 870 connections to the cluster.'],
      nodes: [B],
      commands: [/ token suspend job$/],
    },
    {
      servers: healthy({
        [A]: withLoad({ callers: [callerLoad({ name: 'shop', connections: 500 })] }),
        [B]: {
          process: { clients: 900 },
          ...withLoad({ callers: [callerLoad({ kind: 'address', name: '10.0.0.9', connections: 870 })] }),
        },
        [C]: withLoad({ callers: [callerLoad({ name: 'job', connections: 700 })] }),
      }),
      fragments: ['The client at 10.0.0.9 has 870 of them.', 'If that client leaks connections, restart it.'],
      nodes: [B],
      commands: ['ulimit -n 65536'],
    },
    {
      servers: healthy({ [B]: { process: { clients: 840 } } }),
      fragments: [
        `${B} has little capacity for more clients: 840 connections of 928 allowed, because its limit on open files is 1,024.`,
        'new clients are rejected. They connect to another node',
      ],
      nodes: [B],
      commands: ['ulimit -n 65536'],
    },
    {
      servers: healthy({ [B]: { process: { clients: 20, clientsMax: 20, filesMax: 80 } } }),
      fragments: [
        `${B} has no capacity for more clients: 20 connections of 20`,
        'If the node cannot open its own files either, it exits.',
      ],
      nodes: [B],
    },
  ],
  'clock-off': [
    {
      servers: healthy({ [B]: { clockAheadMs: -61_500 } }),
      fragments: [`The clock of ${B} is 61.5 s behind the majority of members.`],
      nodes: [B],
      commands: ['timedatectl set-ntp true'],
    },
  ],
  'time-ahead': [
    {
      servers: healthy({ [B]: { timeAheadMs: 3_600_000 } }),
      fragments: [
        "The cluster's time is 60 minutes ahead of the clocks, and runs at half speed for another 2 hours.",
        'The backup adjusts expiry times to real time.',
      ],
      nodes: [A, B, C],
      commands: [`decree-client --server-ip ${A},${B},${C} backup decree.gz`, /restore decree.gz$/],
    },
  ],
  'certificate-expires': [
    {
      servers: healthy({ [B]: { process: { tls: { optional: false, expiresMs: Date.UTC(2020, 0, 31) } } } }),
      fragments: [`The certificate of ${B} has expired.`],
      nodes: [B],
      commands: [`decree-client cert node ${B}`],
    },
  ],
  'in-memory': [
    {
      servers: healthy({ [B]: { process: { syncs: undefined, settings: settings([A, B, C], { memory: true }) } } }),
      fragments: [`${B} keeps its data in memory only (--memory).`],
      nodes: [B],
      commands: [
        `decree-client --server-ip ${A},${C} member remove ${B}`,
        `decree-server --my-ip ${B} --node-ips ${A} ${B} ${C} --join`,
      ],
    },
    {
      servers: healthy({ [A]: { process: { syncs: undefined, settings: settings([A], { memory: true }) } } }, [A]),
      fragments: ['Otherwise add a node that stores its data'],
      nodes: [A],
      commands: [/--my-ip NEW .* --join$/, `decree-client --server-ip ${A} member remove ${A}`],
      also: ['no-spare'],
    },
  ],
  'suspect-short': [
    {
      servers: healthy({ [B]: { peers: [{ address: A, silentMs: 10, roundTripMs: 169.4 }] } }),
      fragments: [`The round trip from ${B} to ${A} takes 169 ms, but --suspect is only 150ms.`, 'to 350ms or more'],
      nodes: [B],
    },
  ],
  'settings-differ': [
    {
      servers: healthy({
        [A]: { process: { settings: settings([A, B, C], { rotateAuto: true }) } },
        [B]: { process: { settings: settings([A, B, C], { rotateAuto: false }) } },
        [C]: { process: { settings: settings([A, B, C], { rotateAuto: true }) } },
      }),
      fragments: [`differ: --rotate is auto on ${A} and ${C}, and 5000ms on ${B}.`],
      nodes: [A, B, C],
    },
    {
      servers: healthy({ [B]: { process: { settings: settings([A, B, C], { suspectMs: 500, rotateMs: 0 }) } } }),
      fragments: [
        `--suspect is 150ms on ${A} and ${C}, and 500ms on ${B}; --rotate is 5000ms on ${A} and ${C}, and off on ${B}.`,
      ],
      nodes: [A, B, C],
    },
    {
      servers: healthy({ [B]: { process: { settings: settings([A, B, C], { leader: 'nearest', rotateMs: 0 }) } } }),
      fragments: [`differ: --leader is any on ${A} and ${C}, and nearest on ${B}.`],
      nodes: [A, B, C],
    },
  ],
  'zone-rules-differ': [
    {
      servers: healthy({ [A]: { zoneRules: '2026a' }, [B]: { zoneRules: '2026e', usesCalendars: true } }),
      fragments: [`The time zone rules differ: 2026a on ${A}, and 2026e on ${B}.`],
      nodes: [A, B],
    },
  ],
  'zone-rules-old': [
    {
      servers: healthy({ [A]: { zoneRules: '2022g' }, [B]: { zoneRules: '2022g', usesCalendars: true } }),
      fragments: [`more than a year old: 2022g on ${A} and ${B}.`],
      nodes: [A, B],
    },
  ],
  'versions-differ': [
    {
      servers: healthy({ [B]: { version: '1.3.0' } }),
      fragments: [`The nodes run different versions: 1.2.3 on ${A} and ${C}, and 1.3.0 on ${B}.`],
      nodes: [A, B, C],
    },
    {
      servers: healthy({ [A]: { version: '0.10.0' }, [B]: { version: '0.9.0' } }),
      fragments: ['The versions are compatible'],
      nodes: [A, B, C],
    },
    {
      servers: healthy({ [B]: { version: '0.8.0' } }),
      fragments: ['ignore the nodes before 0.9.0', 'Upgrade one release at a time, or stop all nodes first.'],
      nodes: [A, B, C],
    },
  ],
  'node-ips-outdated': [
    {
      servers: healthy({
        [A]: { process: { settings: settings([A, D]) } },
        // The `--node-ips` lists of B and C are outdated, but do not trigger a warning. Each list includes another
        // current member, which is enough for the node to restart.
        [B]: { process: { settings: settings([A, B]) } },
        [C]: { process: { settings: settings([A, B, C, D]) } },
      }),
      fragments: [`${A} has ${A} ${D}.`, `The members are ${A} ${B} ${C}`],
      nodes: [A],
    },
  ],
  'index-bypassed': [
    {
      servers: healthy({ [A]: withGap('unready', 5_000), [B]: withGap('unready', 600_000), [C]: withGap('key', 1) }),
      indexes: [],
      fragments: [/app.byEmail 5 s\w* ago, but that index is not deployed/],
      nodes: [],
    },
    {
      servers: healthy({ [A]: withGap('unready', 5_000), [B]: withGap('key', 5_000) }),
      indexes: [uniqueIndex('ready')],
      fragments: ['whose key does not fit the index app.byEmail'],
      nodes: [],
    },
  ],
  'index-incomplete': [
    {
      servers: healthy({ [A]: withGap('unready', 5_000) }),
      indexes: [uniqueIndex('building')],
      fragments: ['only partly built', 'rejects only some duplicates'],
      nodes: [],
      commands: [/indexes remove app.byEmail$/],
    },
  ],
  'program-failing': [
    {
      servers: healthy({ [A]: withFailures(150, 5_000), [B]: withFailures(50, 600_000) }),
      fragments: ['sales.mean failed 200 times with overflow at prices.decree:3, last 5 seconds ago.'],
      nodes: [],
    },
  ],
  'program-near-limit': [
    {
      servers: healthy({ [A]: withHeavyRun(0.6, 5_000), [B]: withHeavyRun(1.5, 600_000) }),
      fragments: [/^The program seats.map used 150000 of .* 5 s\w* ago/, 'Calls have failed'],
      nodes: [],
    },
  ],
  'tombstones-kept': [
    {
      servers: healthy({
        [A]: {
          held: {
            ...WITH_TOMBSTONES,
            delay: { address: C, why: 'behind', slots: 9, sinceMs: undefined, leftMs: undefined },
          },
        },
      }),
      fragments: [`${C} is 9 slots behind: 12,345 tombstones are kept until it has caught up.`],
      nodes: [C],
      commands: [/member remove 10.0.0.3:50051$/],
    },
  ],
} satisfies Readonly<Record<string, readonly Case[]>>

function uniqueIndex(state: 'ready' | 'building') {
  return { id: 1, name: 'app.byEmail', state, isUnique: true, description: '', modules: [], definition: 'd' }
}

function withFailures(count: number, agoMs: number) {
  const failures = [{ program: 'sales.mean', code: 'overflow', file: 'prices.decree', line: 3, count, agoMs }]
  return { load: { ...withHeavyRun(0, 0).load, heavy: [], failures } }
}

function withGap(cause: string, agoMs: number) {
  const indexGaps = [{ name: 'app.byEmail', indexHash: hashDefinition('d'), cause, agoMs }]
  return { load: { ...withHeavyRun(0, 0).load, heavy: [], indexGaps } }
}

function withHeavyRun(ratio: number, agoMs: number) {
  const heavy = [
    { label: 'seats.map', text: 'seats.map', ratio, use: `used ${ratio * 100_000} of 100000 cost units`, agoMs },
  ]
  return {
    load: {
      upMs: 1,
      committed: 1,
      aborted: 0,
      failed: 0,
      waiting: 0,
      durations: [],
      programs: [],
      heavy,
      indexGaps: [],
      callers: [],
      overload: undefined,
      failures: [],
    },
  }
}
