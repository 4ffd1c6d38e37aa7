// A sample application that uses every export of version 0.1.0. It must still compile and run with the current version.
import {
  type CallOptions,
  type Change,
  type ConnectOptions,
  type CostEstimate,
  type CostReason,
  connect,
  type Database,
  DecreeError,
  type Ended,
  type ErrorCode,
  type Explanation,
  explain,
  type Float,
  float,
  format,
  type Input,
  type KeySet,
  type KeySets,
  type Measure,
  type Outcome,
  type Parameters,
  type Position,
  type Program,
  program,
  type Result,
  type ScanEntry,
  type ScanOptions,
  type ScanRange,
  type Transaction,
  type Value,
} from '../../client/index.ts'
import {
  type Cluster,
  type ClusterNode,
  type ClusterOptions,
  type LocalOptions,
  type Log,
  type NodeStatus,
  openLocal,
  startCluster,
} from '../../client/local.ts'

/** Exercises the library against a running cluster, and returns the result of each step. */
export async function useLibrary(servers: readonly string[]): Promise<readonly unknown[]> {
  const options: ConnectOptions = { servers, timeoutMs: 30_000, signal: new AbortController().signal }
  await using db: Database = await connect(options)
  const call: CallOptions = { timeoutMs: 30_000, signal: new AbortController().signal }
  const half: Float = float(2)
  const parameters: Parameters = { list: [1, 2n, half, 'x', null, true, new Uint8Array([7]), { a: 1 }] }
  const first: Result = await db.run('put "list" $list; return get "list";', parameters, call)
  const made: Program = program`put "n" ${1}; return get "n";`
  const second = await db.run(made, call)
  const input: Input = { deep: [1] }
  const written: { readonly revision: bigint } = await db.put('m', input, call)
  const value: Value = await db.get('m', call)
  const next: Change = (old) => Number(old) + 1
  const changed: Value = await db.change('n', next, call)
  const moved = await db.transact(async (tx: Transaction) => {
    const n = await tx.get('n')
    tx.put('o', n as Input)
    tx.delete('m')
    const range: ScanRange = { after: 'l', limit: 10 }
    const keys: string[] = []
    for await (const { key } of tx.scan('', range)) keys.push(key)
    return keys
  }, call)
  const found: ScanEntry[] = []
  const scanned: ScanOptions = { limit: 2, ...call }
  for await (const entry of db.scan('', scanned)) found.push(entry)
  const ended: Ended | DecreeError = await db.outcome('1-1', call).catch((error: DecreeError) => error)
  // A write would have the outcome `unknown` if a slow leader made the client send a second copy.
  const error: unknown = await db.run('total = ;').catch((failure: unknown) => failure)
  if (!(error instanceof DecreeError)) throw error
  const code: ErrorCode = error.code
  const outcome: Outcome = error.outcome
  const position: Position | undefined = error.position
  const { retryable, requestId, retryAfterMs } = error
  await db.delete('o')
  await db.close()
  return [
    first.status,
    first.value,
    second.value,
    typeof written.revision,
    value,
    changed,
    moved,
    found.map(({ key, revision }) => [key, typeof revision]),
    ended instanceof DecreeError || typeof ended.status === 'string',
    [code, outcome, position, retryable, requestId, retryAfterMs],
  ]
}

/** Exercises `explain` and `format`, which do not need a cluster. */
export async function useTools(): Promise<readonly unknown[]> {
  const explanation: Explanation = await explain('put "n" get "n" + $by;')
  const { reads, writes }: { readonly reads: KeySet; readonly writes: KeySet } = explanation
  const sets: KeySets = explanation
  const cost: CostEstimate = explanation.cost
  const reasons: readonly CostReason[] = cost.dependsOn
  const tokens: Measure = explanation.tokens
  return [reads.keys, writes.keys, sets.scans.keys, reasons, tokens.is, await format('put "a"   1;')]
}

/** Exercises the in-process cluster and store. */
export async function useLocal(directory: string): Promise<readonly unknown[]> {
  const log: Log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} }
  const options: ClusterOptions = { nodes: 3, rotateMs: 0, timeoutMs: 30_000, log }
  const seen: unknown[] = []
  {
    await using cluster: Cluster = await startCluster(options)
    await using db = await cluster.connect({ timeoutMs: 30_000 })
    await db.put('k', 1)
    const leader: ClusterNode = await cluster.leader({ timeoutMs: 30_000 })
    await leader.kill()
    seen.push(await db.get('k'), leader.isRunning, cluster.nodes.length)
    await leader.restart()
    const [node] = cluster.nodes
    node?.isolate()
    seen.push(node?.isIsolated, typeof node?.address)
    node?.heal()
    const status: NodeStatus | null = (await node?.status({ hash: true })) ?? null
    seen.push(typeof status?.role)
    await node?.stop()
  }
  const local: LocalOptions = { directory, timeoutMs: 30_000, log }
  await using db = await openLocal(local)
  await db.put('k', 'kept')
  return [...seen, await db.get('k')]
}
