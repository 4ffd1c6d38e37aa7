import { Help } from 'commander'
import { type Examination, examine } from '../../admin/doctor/examine.ts'
import type { Finding, Severity } from '../../admin/doctor/finding.ts'
import { readyToStop } from '../../admin/ready-to-stop.ts'
import { DecreeError } from '../../errors.ts'
import { runAndReport } from '../command-result.ts'
import { addressOf, clusterOf, type Define, type SharedOptions, type Streams, timeoutOf } from '../shared-options.ts'

/** The column at which the report is wrapped. Suggested shell commands are never wrapped. */
const COLUMNS = 100

/** Tells the user what was checked. Printed when the cluster is healthy. */
const CHECKED =
  'majority and leader, network between the nodes, data, clocks, versions, members, settings, disk space, ' +
  'disk speed, memory, connections, overload, credentials'

const SUMMARY: Readonly<Record<Severity, string>> = {
  broken: 'Requests are failing. Start with the first finding.',
  attention: 'The cluster is available, but needs attention. Some calls may be failing.',
}

/** Formats the findings as numbered paragraphs followed by a summary. */
export function examinationText({ status, summary, findings, backupLagMs }: Examination): string {
  const lag = backupLagMs === undefined ? '' : ` The continuous backup is ${(backupLagMs / 1_000).toFixed(1)} s behind.`
  if (status === 'healthy') return `Nothing is wrong: ${summary}. Checked: ${CHECKED}.${lag}`
  return [...findings.map(paragraph), SUMMARY[status] + lag].join('\n\n')
}

function paragraph({ observed, effect, remedy, commands }: Finding, index: number): string {
  const number = `${index + 1}. `
  const indent = ' '.repeat(number.length)
  const wrap = (text: string) => new Help().boxWrap(text, COLUMNS - number.length).replaceAll('\n', `\n${indent}`)
  const lines = [wrap(observed), wrap(effect), wrap(`What to do: ${remedy}`), ...commands.map((line) => `  ${line}`)]
  return number + lines.join(`\n${indent}`)
}

/** Formats the findings as one line of JSON. */
export function examinationJson({ status, findings, backupLagMs }: Examination): string {
  return JSON.stringify({ status, findings, backupLagMs })
}

/** The exit status for each diagnosis. 2 is skipped because all commands reserve it for usage errors. */
const EXIT_STATUS = { healthy: 0, attention: 1, broken: 3 } as const

export function addDoctorCommands(define: Define, streams: Streams): void {
  const doctor = 'examines the cluster, and explains what is wrong and what to do'
  define<SharedOptions & { readonly backups?: string }>('doctor', doctor, async (given) => {
    const examination = await examine(clusterOf(given), { timeoutMs: timeoutOf(given), backups: given.backups })
    streams.stdout.write(`${given.json ? examinationJson(examination) : examinationText(examination)}\n`)
    return EXIT_STATUS[examination.status]
  }).option('--backups <directory>', 'also check the age of the latest `backup --every` backup in this directory')
  const ready = 'checks whether the cluster stays available if this node stops now'
  define('ready-to-stop', ready, async (given, [text = '']) => {
    const address = addressOf(text, 'ready-to-stop')
    return runAndReport(given, streams, async () => {
      const { why } = await readyToStop(clusterOf(given), address, { timeoutMs: timeoutOf(given) })
      if (why !== null) throw new DecreeError('unreachable', why)
      return { text: `the cluster stays available without ${address}`, fields: {} }
    })
  }).argument('<address>', 'ip or ip:port of the member')
}
