/**
 * How serious a problem is:
 * - `broken`: calls to the cluster fail.
 * - `attention`: the cluster works, but it has a problem or will soon have one.
 */
export type Severity = 'broken' | 'attention'

/** The severity of each finding code, most severe first. Keep the codes stable, because scripts depend on them. */
export const FINDINGS = {
  'no-answer': 'broken',
  'no-access': 'broken',
  'several-clusters': 'broken',
  'no-cluster': 'broken',
  'no-majority': 'broken',
  'no-leader': 'broken',
  'disk-full': 'broken',
  overloaded: 'broken',
  'credential-rejected': 'attention',
  'was-overloaded': 'attention',
  'files-deleted': 'attention',
  'data-differs': 'attention',
  'data-damaged': 'attention',
  'node-down': 'attention',
  'node-without-data': 'attention',
  'nodes-cut-off': 'attention',
  'node-behind': 'attention',
  'disk-nearly-full': 'attention',
  'audit-incomplete': 'attention',
  'disk-slow': 'attention',
  'memory-low': 'attention',
  'memory-outgrown': 'attention',
  'connections-low': 'attention',
  'clock-off': 'attention',
  'time-ahead': 'attention',
  'zone-rules-differ': 'attention',
  'zone-rules-old': 'attention',
  'certificate-expires': 'attention',
  'credential-expires': 'attention',
  'change-stuck': 'attention',
  'no-spare': 'attention',
  'backup-old': 'attention',
  'program-failing': 'attention',
  'index-bypassed': 'attention',
  'index-incomplete': 'attention',
  'program-near-limit': 'attention',
  'even-members': 'attention',
  'in-memory': 'attention',
  'suspect-short': 'attention',
  'settings-differ': 'attention',
  'versions-differ': 'attention',
  'node-unreachable': 'attention',
  'not-a-member': 'attention',
  'node-ips-outdated': 'attention',
  'tombstones-kept': 'attention',
} as const

export type FindingCode = keyof typeof FINDINGS

/** A problem with a cluster, described in complete sentences. */
export interface Finding {
  readonly code: FindingCode
  /** Addresses of the affected nodes. */
  readonly nodes: readonly string[]
  /** What was observed. */
  readonly observed: string
  /** The impact on the cluster's users. */
  readonly effect: string
  readonly remedy: string
  /** Shell commands that fix the problem, or that are the first step in fixing it. */
  readonly commands: readonly string[]
}
