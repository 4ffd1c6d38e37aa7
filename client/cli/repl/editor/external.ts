import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { quoteForShell } from '../../../admin/command-lines.ts'
import { readText } from '../../text-input.ts'

/** Opens the text in the user's editor, and returns what was saved. Throws if the editor fails. */
export async function editExternally(text: string): Promise<string> {
  const editor = process.env.VISUAL || process.env.EDITOR || 'vi'
  const directory = mkdtempSync(join(tmpdir(), 'decree-'))
  const file = join(directory, 'program.decree')
  const restoreInterrupts = ignoreInterrupts()
  try {
    writeFileSync(file, `${text}\n`)
    // Run the editor through a shell, because `VISUAL` or `EDITOR` may include arguments, as in `code --wait`.
    const [status, signal] = await once(
      spawn(`${editor} ${quoteForShell(file)}`, { shell: true, stdio: 'inherit' }),
      'exit',
    )
    if (status !== 0) throw new Error(`${editor} exited with ${signal ?? `status ${status}`}`)
    return readText(file).text.replace(/\r\n?/g, '\n').trimEnd()
  } finally {
    restoreInterrupts()
    rmSync(directory, { recursive: true, force: true })
  }
}

/**
 * Ignores SIGINT, because pressing Ctrl-C in the external editor also signals this process. Returns a function that
 * restores the previous signal handlers.
 */
function ignoreInterrupts(): () => void {
  const listeners = process.listeners('SIGINT')
  const ignore = () => {}
  process.removeAllListeners('SIGINT').on('SIGINT', ignore)
  return () => {
    for (const listener of listeners) process.on('SIGINT', listener)
    process.off('SIGINT', ignore)
  }
}
