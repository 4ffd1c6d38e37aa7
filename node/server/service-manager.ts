import { execFile } from 'node:child_process'
import { fstatSync } from 'node:fs'
import { promisify } from 'node:util'
import type { Log } from '../runtime/node.ts'

/** systemd's command waits until the message was read. */
const NOTIFY_MS_MAX = 10_000

/**
 * Tells systemd that the service has started, once `serves` resolves. Does nothing if systemd does not wait for it, which
 * it does with `Type=notify`. Node.js cannot write to the socket that systemd reads, so a command of systemd does it.
 */
export async function notifyReady(serves: Promise<void>, log: Log): Promise<void> {
  if (!process.env.NOTIFY_SOCKET) return
  await serves
  try {
    await promisify(execFile)('systemd-notify', ['--ready'], { timeout: NOTIFY_MS_MAX })
  } catch (error) {
    log.error({ err: error }, 'systemd could not be told that the node serves')
  }
}

/** Whether systemd's journal reads what is written to a descriptor. */
export function isJournal(descriptor: number, environment: NodeJS.ProcessEnv = process.env): boolean {
  const { dev, ino } = fstatSync(descriptor, { bigint: true })
  return environment.JOURNAL_STREAM === `${dev}:${ino}`
}

/** The priorities of syslog for pino's levels. */
const PRIORITIES: Readonly<Record<number, number>> = { 60: 2, 50: 3, 40: 4, 30: 6, 20: 7 }

/** Begins each line with the priority of the event, as the journal reads it. */
export function withPriority(level: number, text: string): string {
  return text.replace(/^(?=.)/gm, `<${PRIORITIES[level] ?? 6}>`)
}
