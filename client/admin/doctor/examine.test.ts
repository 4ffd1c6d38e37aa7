import { expect, it } from 'vitest'
import { examinationJson, examinationText } from '../../cli/admin/doctor.ts'
import type { ServerStatus } from '../fetch-status.ts'
import { examinationOf, findingsOf } from './examine.ts'
import { FINDINGS, type Finding, type FindingCode } from './finding.ts'
import { CALLER_CASES } from './testing/caller-cases.ts'
import { added, type Case, D, DOWN, silent, WITH_TOMBSTONES } from './testing/case.ts'
import { CLUSTER_CASES } from './testing/cluster-cases.ts'
import { MACHINE_CASES } from './testing/machine-cases.ts'
import { A, B, C, healthy } from './testing/statuses.ts'

/** The test cases by finding code. The type ensures that no code is left out. */
const CASES: Readonly<Record<FindingCode, readonly Case[]>> = { ...CALLER_CASES, ...CLUSTER_CASES, ...MACHINE_CASES }

const worstFirstCodes = (codes: readonly FindingCode[]) =>
  Object.keys(FINDINGS).flatMap((code) => codes.filter((each) => each === code))

const texts = ({ observed, effect, remedy }: Finding) => [observed, effect, remedy]

it.each(Object.entries(CASES).flatMap(([code, cases]) => cases.map((each, index) => [code, index + 1, each] as const)))(
  '%s, case %i',
  (code, _index, { servers, before = servers, backups, indexes, fragments, nodes, commands = [], also = [] }) => {
    const findings = findingsOf({ servers, before, backups, indexes })
    expect(findings.map((finding) => finding.code)).toEqual(worstFirstCodes([code as FindingCode, ...also]))
    const finding = findings.find((each) => each.code === code)
    expect(finding?.nodes).toEqual(nodes)
    for (const part of fragments) {
      expect(finding && texts(finding)).toContainEqual(
        typeof part === 'string' ? expect.stringContaining(part) : expect.stringMatching(part),
      )
    }
    for (const [index, command] of commands.entries()) {
      expect(finding?.commands[index]).toEqual(typeof command === 'string' ? command : expect.stringMatching(command))
    }
    for (const text of findings.flatMap(texts)) expect(text).toMatch(/^[A-Z\d-].*[.:\d]$/)
  },
)

it('never suggests a command that would start a node without its data or delete backups', () => {
  const cases = [...CASES['node-down'], ...CASES['no-cluster'], ...CASES['change-stuck'], ...CASES['backup-old']]
  const suggested = cases.flatMap(({ servers, before = servers, backups }) =>
    findingsOf({ servers, before, backups }).flatMap(({ commands }) => commands),
  )
  expect(suggested.filter((line) => /^decree-server --my-ip (?!NEW)|--every .* \/backups$/.test(line))).toEqual([])
})

it('reports nothing for a healthy cluster, even when it is busy', () => {
  const before = healthy({ [C]: { complete: 990 } })
  const servers = healthy({ [A]: { applied: 5_000, complete: 5_000 }, [C]: { complete: 4_990 } })
  expect(findingsOf({ servers, before })).toEqual([])
  expect(examinationText(examinationOf(servers, []))).toMatch(
    /^Nothing is wrong: 3 of 3 nodes are up, 10.0.0.1:50051 leads. Checked: majority and leader, .*\.$/,
  )
})

it('ignores a brief silence between nodes, a join in progress and a temporarily even member count', () => {
  const silence = healthy({ [B]: { peers: silent(C) } })
  expect(findingsOf({ servers: silence, before: healthy() })).toEqual([])
  const joining = (entries: number) =>
    healthy({ [A]: added(60_000), [D]: { complete: 0, held: { ...WITH_TOMBSTONES, entries } } }, [A, B])
  expect(findingsOf({ servers: joining(50), before: joining(40) })).toEqual([])
  const early = healthy({ [A]: added(1_000), [D]: DOWN })
  const late = healthy({ [A]: added(2_000), [D]: DOWN })
  expect(findingsOf({ servers: late, before: early })).toEqual([])
})

it('reports the most severe finding first, both as wrapped text and as JSON', () => {
  const warning = `${B} is full: delete something`
  const servers = healthy({
    [B]: { clockAheadMs: 5_000, held: { ...WITH_TOMBSTONES, tombstones: 0, isFull: true, warning } },
  })
  const findings = findingsOf({ servers, before: servers })
  const text = examinationText(examinationOf(servers, findings))
  expect(text.split('\n\n')).toEqual([
    expect.stringMatching(
      /^1\. 10.0.0.2:50051 is full: delete something\.\n {3}The whole .*\n {3}What to do: First stop the caller/,
    ),
    expect.stringMatching(/^2\. The clock of .*\n[\s\S]*\n {5}timedatectl set-ntp true$/),
    'Requests are failing. Start with the first finding.',
  ])
  expect(Math.max(...text.split('\n').map((line) => line.length))).toBeLessThanOrEqual(100)
  expect(JSON.parse(examinationJson(examinationOf(servers, findings)))).toEqual({
    status: 'broken',
    findings: [
      { ...findings[0], severity: 'broken' },
      { ...findings[1], severity: 'attention' },
    ],
  })
})

it('does not report a lost majority if the nodes are unreachable only from this machine', () => {
  const codes = (servers: readonly ServerStatus[]) => findingsOf({ servers, before: servers }).map(({ code }) => code)
  expect(codes(healthy({ [A]: DOWN }))).toEqual(['node-unreachable'])
  expect(codes(healthy({ [A]: DOWN, [B]: DOWN }))).toEqual(['node-unreachable', 'node-unreachable'])
  expect(codes(healthy({ [B]: DOWN, [C]: DOWN }))).toEqual(['node-unreachable', 'node-unreachable'])
  expect(codes(healthy({ [A]: { role: 'follower' }, [B]: DOWN }))).toEqual(['no-leader', 'node-unreachable'])
})

it('lists all `broken` finding codes before the `attention` codes', () => {
  const severities = Object.values(FINDINGS)
  expect(severities.lastIndexOf('broken')).toBeLessThan(severities.indexOf('attention'))
  expect(examinationJson(examinationOf(healthy(), []))).toMatch(/^\{"status":"healthy","findings":\[\]\}$/)
})

it('ignores time zone rules that are unused, or from last year', () => {
  const unused = healthy({ [A]: { zoneRules: '2022g' }, [B]: { zoneRules: '2026e' } })
  const recent = healthy({ [A]: { zoneRules: `${new Date().getUTCFullYear() - 1}a`, usesCalendars: true } })
  for (const servers of [unused, recent]) expect(findingsOf({ servers, before: servers })).toEqual([])
})

it('does not blame a slow disk for a node that has exited, or has long been silent', () => {
  for (const [node, silentMs] of [
    [{ why: 'refused', isStopped: true }, 3_000],
    [{ why: 'no answer', isTimeout: true }, 60_000],
  ] as const) {
    const peers = [{ address: C, silentMs, roundTripMs: 1, syncMs: 600 }]
    const servers = healthy({ [A]: { peers }, [B]: { peers }, [C]: node })
    expect(findingsOf({ servers, before: servers }).map(({ code }) => code)).toEqual(['node-down'])
  }
})
