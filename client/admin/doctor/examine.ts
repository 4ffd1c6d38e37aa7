import { setTimeout as pause } from 'node:timers/promises'
import { DecreeError } from '../../errors.ts'
import { readSeries } from '../backup/freshness.ts'
import type { ClusterAccess, FetchStatusOptions, ServerStatus } from '../fetch-status.ts'
import { assessHealth, authoritativeStatus } from '../health.ts'
import { fetchStatusAwaitingLeader, routeToLeader } from '../leader-client.ts'
import { listIndexes } from '../modules/indexes.ts'
import { sendToLeader } from '../modules/transports.ts'
import { nodeOf, silenceOf, slowSyncMsOf } from '../presence.ts'
import * as callers from './callers.ts'
import * as data from './data.ts'
import { FINDINGS, type Finding, type Severity } from './finding.ts'
import * as indexRules from './indexes.ts'
import * as machines from './machines.ts'
import * as membership from './membership.ts'
import * as nodes from './nodes.ts'
import * as programs from './programs.ts'
import * as settings from './settings.ts'
import { standstill } from './standstill.ts'
import type { Rule, View } from './view.ts'

/** All diagnostic rules. The modules listed below must export only rules, because every export is called as one. */
const RULES: readonly Rule[] = [callers, data, indexRules, machines, membership, nodes, programs, settings].flatMap(
  (rules) => Object.values(rules),
)

/** The delay before fetching the status a second time, to distinguish lasting problems from transient ones. */
const SAMPLE_INTERVAL_MS = 1_000
/** The status timeout if a slow disk may have kept a node from responding. */
const PATIENT_TIMEOUT_MS = 8_000
/** A node that has answered a peer within this time is not hung. */
const ALIVE_MS = 2_500
const INDEXES_TIMEOUT_MS = 2_000

/** The result of checking a cluster for problems. */
export interface Examination {
  /** The severity of the worst finding. */
  readonly status: Severity | 'healthy'
  /** A human-readable summary of the cluster's state. */
  readonly summary: string
  /** How far the continuous backup in `backups` is behind, if there is one. */
  readonly backupLagMs?: number
  /** The findings, most severe first. */
  readonly findings: readonly (Finding & { readonly severity: Severity })[]
}

/**
 * Looks for problems in the cluster. If anything seems wrong, repeats the check a second later to rule out transient
 * problems.
 *
 * If `backups` is given, also checks the scheduled backups in that directory. Throws a DecreeError if the directory
 * cannot be read.
 */
export async function examine(
  access: ClusterAccess,
  { backups: directory, ...given }: FetchStatusOptions & { readonly backups?: string | undefined } = {},
): Promise<Examination> {
  const options = { ...given, load: true }
  const backups = directory === undefined ? undefined : await readSeries(directory)
  const lag = backups?.changes && { backupLagMs: backups.changes.lagMs }
  const before = await fetchStatusAwaitingLeader(access, options)
  const viewOf = async (servers: View['servers']): Promise<View> => {
    const route = routeToLeader(servers)
    const indexes = 'why' in route ? undefined : await readIndexes({ ...access, servers: [route.address] })
    return { servers, before, backups, indexes }
  }
  if (findingsOf(await viewOf(before)).length === 0) return { ...examinationOf(before, []), ...lag }
  await pause(SAMPLE_INTERVAL_MS)
  const isStalled = before.every((server) => !server.reached && server.isTimeout === true)
  const timeoutMs = options.timeoutMs ?? (isStalled ? PATIENT_TIMEOUT_MS : undefined)
  let servers = await fetchStatusAwaitingLeader(access, { ...options, timeoutMs })
  if (timeoutMs === undefined && hasUnexplainedTimeout(servers))
    servers = await fetchStatusAwaitingLeader(access, { ...options, timeoutMs: PATIENT_TIMEOUT_MS })
  return { ...examinationOf(servers, findingsOf(await viewOf(servers))), ...lag }
}

/** Whether a running member has not responded in time, although its peers report no slow disk. */
function hasUnexplainedTimeout(servers: readonly ServerStatus[]): boolean {
  return (authoritativeStatus(servers)?.members ?? []).some((member) => {
    const node = nodeOf(servers, member)
    const isAlive = (silenceOf(servers, member) ?? ALIVE_MS) < ALIVE_MS
    return node?.reached === false && node.isTimeout === true && isAlive && slowSyncMsOf(servers, member) === 0
  })
}

/** Returns undefined without an administrator's token or a working leader. The other checks must still run then. */
async function readIndexes(access: ClusterAccess): Promise<View['indexes']> {
  const signal = AbortSignal.timeout(INDEXES_TIMEOUT_MS)
  try {
    return await listIndexes((request) => sendToLeader({ ...access, signal }, request), {})
  } catch (error) {
    if (error instanceof DecreeError) return undefined
    throw error
  }
}

/** Builds an `Examination` from the findings and the server statuses. */
export function examinationOf(servers: readonly ServerStatus[], findings: readonly Finding[]): Examination {
  const rated = findings.map(({ code, ...rest }) => ({ code, severity: FINDINGS[code], ...rest }))
  const isBroken = rated.some(({ severity }) => severity === 'broken')
  const status = rated.length === 0 ? 'healthy' : isBroken ? 'broken' : 'attention'
  return { status, summary: assessHealth(servers).summary, findings: rated }
}

/** Applies all rules and returns their findings, most severe first. */
export function findingsOf(view: View): readonly Finding[] {
  const why = assessHealth(view.servers).standstill
  const isCluster = why === null || why === 'no-majority' || why === 'no-leader'
  // Most rules assume that the servers form exactly one cluster. If they do not, run only the `standstill` rule, which
  // reports that problem.
  const found = [standstill, ...(isCluster ? RULES : [])].flatMap((rule) => rule(view))
  const codes = Object.keys(FINDINGS)
  return found
    .map((finding) => ({ ...finding, commands: finding.commands ?? [] }))
    .sort((a, b) => codes.indexOf(a.code) - codes.indexOf(b.code))
}
