import { type Logger, pino } from 'pino'
import { escapeControlCharacters } from '../../proto/util/log-text.ts'
import type { Log } from '../runtime/node.ts'
import type { Settings } from '../settings/index.ts'
import { standardOutput } from './log-output.ts'
import { isJournal, withPriority } from './service-manager.ts'

export interface ServerLog extends Log {
  /** Logs why the server is exiting. */
  fatal(fields: object, message: string): void
}

/** Fields that the `pretty` format does not print as `name=value`. */
const HIDDEN_FIELDS = new Set(['level', 'time', 'pid', 'hostname', 'node', 'msg'])

/** Extracts the log level from the start of a line written by pino. */
const LEVEL = /^\{"level":(\d+)/

/**
 * Creates a server's logger. The logger writes one line per event to standard output.
 *
 * In the `json` format, each line is an object with `level` (pino's numbers: 30 info, 40 warn, 50 error, 60 fatal),
 * `time` (ms since 1970), `node` (the node's address), `msg` and the event's fields. In the `pretty` format, each line
 * contains the time, level and message, followed by the fields as `name=value`.
 *
 * With `prioritized`, each line begins with its priority, for systemd's journal.
 *
 * Writing is synchronous, so that the last lines before a crash are not lost. Lines that cannot be written are dropped.
 * When writing works again, the logger reports how many lines it dropped.
 */
export async function openLog(
  { address, logLevel, logFormat }: Pick<Settings, 'address' | 'logLevel' | 'logFormat'>,
  output = standardOutput(),
  prioritized = isJournal(process.stdout.fd),
): Promise<Logger> {
  const format =
    logFormat === 'json' ? (line: string) => `${escapeControlCharacters(line.trimEnd())}\n` : await prettyFormat()
  const prioritize = (line: string) => withPriority(Number(LEVEL.exec(line)?.[1]), format(line))
  const all = pino(
    { level: logLevel },
    { write: (line) => output.write(prioritized ? prioritize(line) : format(line)) },
  )
  const log = logFormat === 'json' ? all.child({ node: address }) : all
  output.onResumed = (lines, why) => log.warn({ lines, why }, 'log lines were dropped')
  return log
}

async function prettyFormat(): Promise<(line: string) => string> {
  const { prettyFactory } = await import('pino-pretty')
  return prettyFactory({
    // pino-pretty would print fields such as `name` and `caller` before the message, without escaping them.
    include: 'time,level',
    hideObject: true,
    translateTime: 'SYS:yyyy-mm-dd HH:MM:ss.l o',
    messageFormat: formatLogLine,
  })
}

/** Formats the message and its fields as one line. A stack trace follows on separate lines. */
export function formatLogLine({ err, ...line }: Record<string, unknown>): string {
  const fields = Object.entries(line)
    .filter(([name]) => !HIDDEN_FIELDS.has(name))
    .map(([name, value]) => `${name}=${formatValue(value)}`)
  // `err` is usually an Error that pino has serialized, but JavaScript can throw any value.
  const { message, code, stack } = Object(err) as { readonly [field: string]: unknown }
  const reason = err === undefined ? '' : `: ${message || code || formatValue(err)}`
  // The error message may contain untrusted text, so we must also escape its copy in the stack trace.
  const trace = stack === undefined ? '' : `\n${String(stack).replace(String(message), escapeControlCharacters)}`
  return `${[escapeControlCharacters(`${String(line.msg ?? '')}${reason}`), ...fields].join('  ')}${trace}`
}

/**
 * Formats a log field's value. The value is quoted if it is empty or contains white space, `"` or `=`. Hashes are
 * shortened to their first 12 hex digits.
 */
function formatValue(value: unknown): string {
  if (Array.isArray(value)) return value.map(formatValue).join(',')
  const text = typeof value === 'string' ? value : (JSON.stringify(value) ?? 'undefined')
  if (/^[0-9a-f]{64}$/.test(text)) return `${text.slice(0, 12)}…`
  return escapeControlCharacters(/^[^\s"=]+$/.test(text) ? text : JSON.stringify(text))
}
