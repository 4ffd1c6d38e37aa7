import { execFile } from 'node:child_process'
import { fstatSync } from 'node:fs'
import { promisify } from 'node:util'
import type { Log } from '../runtime/node.ts'

/** Timeout for `systemd-notify`, which blocks until systemd has read the message. */
const NOTIFY_MS_MAX = 10_000

/**
 * Notifies systemd once the node is serving requests. Does nothing unless the unit has `Type=notify`. Node.js cannot
 * write to systemd's socket, so we run `systemd-notify`.
 */
export async function notifyReady(untilServing: Promise<void>, log: Log): Promise<void> {
  if (!process.env.NOTIFY_SOCKET) return
  await untilServing
  try {
    await promisify(execFile)('systemd-notify', ['--ready'], { timeout: NOTIFY_MS_MAX })
  } catch (error) {
    log.error({ err: error }, 'could not notify systemd that the node is ready')
  }
}

/** Whether a descriptor is connected to systemd's journal. */
export function isJournal(descriptor: number, environment: NodeJS.ProcessEnv = process.env): boolean {
  const { dev, ino } = fstatSync(descriptor, { bigint: true })
  return environment.JOURNAL_STREAM === `${dev}:${ino}`
}

/** Maps pino levels to syslog priorities. */
const PRIORITIES: Readonly<Record<number, number>> = { 60: 2, 50: 3, 40: 4, 30: 6, 20: 7 }

/**
 * Prefixes each line of a log message with a syslog priority such as `<6>`, so that systemd's journal knows the log
 * level.
 */
export function withPriority(level: number, text: string): string {
  return text.replace(/^(?=.)/gm, `<${PRIORITIES[level] ?? 6}>`)
}
