import { execFile } from 'node:child_process'
import { mkdtempSync, writeFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, vi } from 'vitest'
import { quoteForShell } from '../../client/admin/command-lines.ts'
import { CLIENT } from '../support/commands.ts'

/**
 * Runs a command in a real terminal with 80 columns and 24 rows. The terminal is a private tmux server that stops when
 * the test finishes. A temporary directory serves as both `$HOME` and the working directory. `decree-client` is on the
 * `PATH`.
 */
export async function openTerminal(command: string, variables: Readonly<Record<string, string>> = {}) {
  const home = mkdtempSync(join(tmpdir(), 'decree-terminal-'))
  const client = `#!/bin/sh\nexec ${quoteForShell(process.execPath)} ${quoteForShell(CLIENT)} "$@"\n`
  writeFileSync(join(home, 'decree-client'), client, { mode: 0o755 })
  const env = { HOME: home, PATH: `${home}:${process.env.PATH}`, LANG: 'C.UTF-8', SHELL: '/bin/sh', ...variables }
  const tmux = async (...args: readonly string[]) => {
    const own = ['-u', '-f', '/dev/null', '-S', join(home, 'socket')]
    return (await promisify(execFile)('tmux', [...own, ...args], { cwd: home, env })).stdout
  }
  // Keep the shell alive after the command exits or is interrupted by Ctrl-C, so that tests can still read the screen.
  await tmux('new-session', '-d', '-x', '80', '-y', '24', `trap : INT; ${command}; echo "exit status $?"; cat`)
  onTestFinished(async () => {
    await tmux('kill-server')
    // An exiting shell may still write its history. Unlike `rmSync`, `rm` lists the directory again when it retries.
    await rm(home, { recursive: true, force: true, maxRetries: 10 })
  })
  const text = async () => (await tmux('capture-pane', '-p', '-S', '-')).trimEnd()
  const until = (check: () => Promise<void>) => vi.waitFor(check, { timeout: 30_000, interval: 20 })
  return {
    tmux,
    /** The screen and its scrollback. */
    text,
    type: (keys: string) => tmux('send-keys', '-H', ...Array.from(Buffer.from(keys), (byte) => byte.toString(16))),
    /** Presses the given keys. Use tmux key names, such as `Up` and `C-r`. */
    press: (...names: readonly string[]) => tmux('send-keys', ...names),
    shows: (part: string | RegExp) => until(async () => expect(await text()).toMatch(part)),
    /** Waits until the text on the screen ends with `lines`. */
    endsWith: (...lines: readonly string[]) =>
      until(async () => expect((await text()).split('\n').slice(-lines.length)).toEqual(lines)),
  }
}
