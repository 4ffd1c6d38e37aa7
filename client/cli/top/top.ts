import { once as waitForEvent } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import type { ClusterAccess } from '../../admin/fetch-status.ts'
import { topJson } from '../../admin/top/json.ts'
import { ClusterPoller } from '../../admin/top/poll.ts'
import { showsColours } from '../repl/colours.ts'
import type { InputStream, OutputStream, Streams } from '../shared-options.ts'
import { renderTop } from './view.ts'

interface TopCommand {
  readonly access: ClusterAccess
  /** The timeout of each request to a node. */
  readonly timeoutMs: number | undefined
  readonly json: boolean
  readonly once: boolean
}

/** Output dimensions when there is no terminal. */
const DEFAULT_VIEWPORT = { columns: 160, rows: 24, hasColours: false }

/**
 * Shows node activity until `stop` is aborted. Returns exit status 1 if `command.once` is set and no node responds, and
 * 0 otherwise.
 */
export async function top(command: TopCommand, { stdin, stdout }: Streams, stop: AbortController): Promise<0 | 1> {
  const { access, timeoutMs, json, once } = command
  const { signal } = stop
  const poll = new ClusterPoller({ ...access, signal }, timeoutMs)
  const isDrawing = stdout.isTTY === true && process.env.TERM !== 'dumb' && !json && !once
  try {
    if (isDrawing) await runFullScreen(poll, stdin, stdout, stop)
    else await printSamples(poll, command, stdout, signal)
  } catch (error) {
    // Aborting the signal rejects pending promises. That is a normal exit, so ignore the error.
    if (!signal.aborted) throw error
  } finally {
    // Cancel in-flight requests, which would keep the process alive.
    stop.abort()
  }
  return once && !poll.nodes.some(({ server }) => server.reached) ? 1 : 0
}

/**
 * Runs the full-screen display. To avoid flicker, each frame overwrites the previous one without clearing the screen.
 */
async function runFullScreen(
  poll: ClusterPoller,
  input: InputStream,
  output: OutputStream,
  stop: AbortController,
): Promise<void> {
  const draw = () => {
    const { columns = 80, rows = 24 } = output
    // Leave the last column empty. Each line ends with an erase-to-end-of-line sequence, which would wipe out a
    // character in that column.
    const lines = renderTop(poll.nodes, { columns: columns - 1, rows, hasColours: showsColours(output) })
    output.write(`${HOME}${lines.map((line) => line + ERASE_REST_OF_LINE).join('\r\n')}${ERASE_REST_OF_SCREEN}`)
  }
  const onData = (data: Buffer | string) => {
    const keys = data.toString()
    if (QUIT_KEYS.some((key) => keys.includes(key))) stop.abort()
  }
  const isInteractive = input.isTTY === true
  output.write(ENTER_FULL_SCREEN)
  output.on('resize', draw)
  if (isInteractive) {
    // In raw mode, Ctrl-C arrives as an ordinary key.
    input.setRawMode?.(true)
    input.on('data', onData)
    input.resume()
  }
  try {
    for await (const _ of everySecond(poll, stop.signal)) draw()
  } finally {
    output.off('resize', draw)
    output.write(LEAVE_FULL_SCREEN)
    if (isInteractive) {
      input.off('data', onData)
      input.setRawMode?.(false)
      input.pause()
    }
  }
}

/**
 * Prints one sample per second, as a JSON line or as text. Skips the first sample, because computing rates requires
 * two.
 */
async function printSamples(
  poll: ClusterPoller,
  command: TopCommand,
  output: OutputStream,
  signal: AbortSignal,
): Promise<void> {
  const { json, once } = command
  const { columns = DEFAULT_VIEWPORT.columns } = output
  for await (const round of everySecond(poll, signal)) {
    const { nodes } = poll
    const isUnreachable = once && !nodes.some(({ server }) => server.reached)
    if (round === 1 && !isUnreachable) continue
    const text = json ? topJson(nodes) : renderTop(nodes, { ...DEFAULT_VIEWPORT, columns }).join('\n')
    const isFull = !output.write(`${text}\n${json || once ? '' : '\n'}`)
    if (once) return
    if (isFull) await waitForEvent(output, 'drain', { signal })
  }
}

const POLL_INTERVAL_MS = 1_000

/** Polls all nodes every second until `signal` is aborted. Yields the round number. */
async function* everySecond(poll: ClusterPoller, signal: AbortSignal): AsyncGenerator<number, void, undefined> {
  let nextMs = performance.now()
  for (let round = 1; !signal.aborted; round += 1) {
    await poll.round()
    if (signal.aborted) return
    yield round
    nextMs = Math.max(nextMs + POLL_INTERVAL_MS, performance.now())
    await pause(Math.max(0, nextMs - performance.now()), undefined, { signal })
  }
}

/** The keys that quit. `\x03` is Ctrl-C. */
const QUIT_KEYS = ['q', 'Q', '\x03']

/** Switches to the alternate screen and hides the cursor. */
const ENTER_FULL_SCREEN = '\x1b[?1049h\x1b[?25l'
const LEAVE_FULL_SCREEN = '\x1b[?25h\x1b[?1049l'
const HOME = '\x1b[H'
const ERASE_REST_OF_LINE = '\x1b[K'
const ERASE_REST_OF_SCREEN = '\x1b[J'
