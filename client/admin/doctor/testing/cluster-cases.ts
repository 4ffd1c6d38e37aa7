import { added, type Case, D, DOWN, silent, WITH_TOMBSTONES } from './case.ts'
import { A, B, C, healthy, idOf, settings } from './statuses.ts'

const TIMED_OUT = { why: 'connection timed out' }
const MEMBERS = [A, B, C].map((address) => ({ id: idOf(address), address }))
/** A node that runs at a member's address but has no data. */
const EMPTY = { id: 'another', cluster: '', role: 'forming', members: [] }
const REJECTED = { why: 'This cluster needs a token.', isRejection: true }
const EXPIRED = { why: 'its certificate has expired', isRejection: true }

/** Test cases for node and membership problems, keyed by finding code. */
export const CLUSTER_CASES = {
  'no-answer': [
    {
      servers: healthy({ [A]: DOWN, [B]: { why: 'connection timed out' } }, []),
      fragments: [`No node answers: ${A} (connection refused) and ${B} (connection timed out).`],
      nodes: [A, B],
    },
    {
      // Node A has no data but knows the member list. The other two nodes are unreachable from this machine.
      servers: healthy({ [A]: { ...EMPTY, members: MEMBERS }, [B]: TIMED_OUT, [C]: TIMED_OUT }),
      fragments: [
        `No member answers: ${B} (connection timed out)`,
        `${A} is running without data`,
        'the cluster works',
      ],
      nodes: [A, B, C],
    },
  ],
  'no-access': [
    {
      servers: healthy({ [A]: { why: 'This cluster needs a token.', isRejection: true }, [B]: DOWN }, []),
      fragments: [
        `No member could be examined: ${A} (This cluster needs a token.) and ${B} (connection refused).`,
        `${A} is running, but its status is not accessible to this command, so it is not known whether the cluster works.`,
        'Do not restart the nodes.',
      ],
      nodes: [A],
    },
    {
      // B and C are running but deny us access, so the finding must not suggest starting them. A lets us in, because a
      // node without data requires no token.
      servers: healthy({ [A]: EMPTY, [B]: REJECTED, [C]: REJECTED }),
      fragments: [
        `${A} is running without data`,
        `${B} and ${C} are running, but their status is not accessible to this command,`,
      ],
      nodes: [B, C],
    },
  ],
  'several-clusters': [
    {
      servers: [...healthy({}, [A, B]), ...healthy({ [C]: { cluster: 'd' } }, [C])],
      fragments: [`These are 2 separate clusters: ${A} and ${B}; ${C}.`],
      nodes: [A, B, C],
      commands: [`decree-client --server-ip ${A},${B} doctor`, `decree-client --server-ip ${C} doctor`],
    },
  ],
  'no-cluster': [
    {
      servers: healthy({ [A]: { cluster: '', members: [] }, [B]: { cluster: '', members: [] }, [C]: DOWN }),
      fragments: [`${A} and ${B} cannot form a cluster without ${C}.`, `Start ${C}.`, 'original --data-dir'],
      nodes: [A, B],
    },
    {
      servers: healthy(
        {
          [A]: { cluster: '', members: [], process: { settings: settings([A, B]) } },
          [B]: { cluster: '', members: [], process: { settings: settings([A, B, C]) } },
        },
        [A, B],
      ),
      fragments: [`their --node-ips differ: ${A} with ${A} ${B}; ${B} with ${A} ${B} ${C}.`],
      nodes: [A, B],
    },
    {
      servers: healthy({ [A]: { cluster: '', members: [], process: undefined } }, [A]),
      fragments: [`${A} has not formed a cluster yet.`, 'Wait a few seconds.'],
      nodes: [A],
    },
  ],
  'no-majority': [
    {
      servers: healthy({ [A]: DOWN, [B]: DOWN, [C]: { peers: silent(A, B) } }),
      fragments: [
        'Only 1 of 3 members is running.',
        'calls fail with `timeout`',
        'Start at least one of the missing nodes',
      ],
      nodes: [C],
      also: ['node-down', 'node-down'],
    },
    {
      servers: healthy({ [A]: EMPTY, [B]: EMPTY, [C]: { peers: silent(A, B) } }),
      fragments: [`${A} and ${B} are running without their data`, 'If it is lost, this cluster cannot run again'],
      nodes: [C],
      commands: [`decree-client --server-ip ${C} backup --survivors survivors.gz`],
      also: ['node-without-data', 'node-without-data'],
    },
    {
      servers: healthy({ [A]: EMPTY, [B]: DOWN, [C]: { peers: silent(A, B) } }),
      fragments: ['Start at least one of the missing nodes'],
      nodes: [C],
      also: ['node-down', 'node-without-data'],
    },
    {
      // Only C is reachable, but A and B may still be running on the other side of a partition.
      servers: healthy({ [A]: TIMED_OUT, [B]: TIMED_OUT, [C]: { peers: silent(A, B) } }),
      fragments: [
        `Only ${C} can be reached, and it receives no messages from ${A} and ${B}.`,
        'If it is cut off from them, they may work without it.',
        'repair the network',
      ],
      nodes: [C],
      also: ['node-down', 'node-down'],
    },
  ],
  'no-leader': [
    {
      servers: healthy({ [A]: { role: 'follower' } }),
      fragments: ['3 of 3 members are running, but there is no leader.'],
      nodes: [A, B, C],
      commands: [`decree-client --server-ip ${A},${B},${C} doctor`],
    },
  ],
  'node-down': [
    {
      servers: healthy({ [A]: { peers: silent(C) }, [B]: { peers: silent(C) }, [C]: DOWN }),
      fragments: [
        `${C} is down: connection refused. The other nodes have not heard from it for 2 minutes.`,
        'enough for the cluster to work, but it stops when one more node fails.',
        'the same --data-dir or --store',
      ],
      nodes: [C],
    },
    {
      servers: healthy({ [A]: { peers: silent(C) }, [B]: { peers: silent(C) }, [C]: EXPIRED }),
      fragments: [
        `${C} is running, but TLS connections to it fail: its certificate has expired.`,
        'Do not restart it.',
      ],
      nodes: [C],
    },
    {
      // Simulate a five-node cluster whose nodes report no peers.
      servers: healthy({ [D]: { peers: [] }, [C]: DOWN }, [A, B, C, D, '10.0.0.5:50051']).map((server) =>
        server.reached ? { ...server, status: { ...server.status, peers: [] } } : server,
      ),
      fragments: [
        /is down: connection refused\.$/,
        'enough for the cluster to work, and it still tolerates 1 failure.',
      ],
      nodes: [C],
    },
  ],
  'node-without-data': [
    {
      servers: healthy({ [C]: EMPTY }),
      fragments: [`The node at ${C} is running without the data of the member that had this address.`],
      nodes: [C],
      commands: [`decree-client --server-ip ${A},${B} member replace ${C}`],
    },
  ],
  'nodes-cut-off': [
    {
      servers: healthy({ [B]: { peers: silent(C) }, [C]: { peers: [{ address: B }, ...silent(A)] } }),
      fragments: [`${B} receives no messages from ${C}; ${C} receives no messages from ${A} and ${B}.`],
      nodes: [B, C],
    },
  ],
  'node-behind': [
    {
      before: healthy({ [C]: { complete: 10 } }),
      servers: healthy({ [A]: { applied: 1_500, complete: 1_500 }, [C]: { complete: 200 } }),
      fragments: [`${C} is behind the others: it is missing the latest 1,300 decrees`],
      nodes: [C],
      commands: [`decree-client --server-ip ${C} doctor`],
    },
  ],
  'node-unreachable': [
    {
      servers: healthy({ [C]: { why: 'connection timed out' } }),
      fragments: [
        `${C} cannot be reached from here (connection timed out), but the other nodes are in contact with it.`,
      ],
      nodes: [C],
    },
    {
      servers: healthy({ [C]: EXPIRED }),
      fragments: [
        `${C} cannot be reached from here (its certificate has expired)`,
        'Compare the access token and the certif',
      ],
      nodes: [C],
    },
  ],
  'change-stuck': [
    {
      servers: healthy({ [A]: added(180_000), [D]: DOWN }),
      fragments: [
        `${D} is being added, but the change is not making progress (unreachable: connection refused)`,
        '3 minutes ago',
      ],
      nodes: [D],
      commands: [/member remove 10.0.0.4:50051$/],
    },
    {
      servers: healthy({ [A]: added(180_000), [D]: { cluster: 'c', complete: 0, held: WITH_TOMBSTONES } }),
      fragments: ['Look for the reason in the log of the new node.'],
      nodes: [D],
    },
    {
      servers: healthy({ [A]: { change: { add: undefined, remove: { id: idOf(C), address: C }, timeMs: 0 } } }),
      fragments: [`${C} is being removed, but the change is not making progress.`],
      nodes: [C],
      commands: [/member remove 10.0.0.3:50051$/],
    },
  ],
  'no-spare': [
    {
      servers: healthy({}, [A]),
      fragments: [`${A} is the only member.`, 'If its disk is lost, all data is lost.'],
      nodes: [A],
      commands: [`decree-server --my-ip NEW --node-ips ${A} NEW --join`],
    },
    {
      servers: healthy({}, [A, B]),
      fragments: ['The cluster has 2 members, an even number.', 'It stops when one of them fails'],
      nodes: [A, B],
    },
  ],
  'even-members': [
    {
      servers: healthy({}, [A, B, C, D]),
      fragments: ['The cluster has 4 members, an even number.', 'It tolerates 1 failure, as many as with 3 members.'],
      nodes: [A, B, C, D],
    },
  ],
  'not-a-member': [
    {
      servers: healthy({ [D]: { cluster: '', role: 'forming', members: [] } }),
      fragments: [`The node at ${D} is running, but is not a member of the cluster.`],
      nodes: [D],
      commands: [`decree-client --server-ip ${A},${B},${C} member add ${D}`],
    },
    {
      servers: healthy({ [D]: DOWN }),
      fragments: [`${D} is not a member and does not respond: connection refused.`, `${A}, ${B}, and ${C}.`],
      nodes: [D],
    },
  ],
} satisfies Readonly<Record<string, readonly Case[]>>
