import { stat } from 'node:fs/promises'
import { basename, dirname } from 'node:path'
import { quoted } from '../../../lang/tools/visible.ts'
import { DecreeError } from '../../errors.ts'
import { decodeValue } from '../../value.ts'
import { listText } from '../words.ts'
import { ACCESS_KEY } from './format.ts'
import type { BackupFile } from './reader.ts'
import { recover } from './recovery.ts'
import { parseName } from './series.ts'

type Token = { readonly name: string; readonly hash: string }

/**
 * Returns a warning if `backup`, which was opened from `path`, contains access tokens that the latest state in its
 * directory lacks or has suspended. A file outside a directory of backups has no later state to compare with.
 */
export async function warnOfRevokedTokens(path: string, backup: BackupFile): Promise<string | undefined> {
  const isDirectory = (await stat(path)).isDirectory()
  const tokens = isDirectory || parseName(basename(path)) ? await tokensIn(backup) : []
  if (tokens.length === 0) return undefined
  try {
    const latest = await recover(
      isDirectory ? path : dirname(path),
      { prefix: ACCESS_KEY },
      ({ origin }) => origin.cluster === backup.head.cluster,
    )
    const later = new Map((await tokensIn(latest).finally(latest.close)).map((token) => [token.hash, token]))
    const revoked = tokens.filter(({ hash }) => !later.has(hash))
    const suspended = tokens.filter((token) => !('suspended' in token) && 'suspended' in (later.get(token.hash) ?? {}))
    return (
      [warningOf(revoked, 'revoked', 'revoke'), warningOf(suspended, 'suspended', 'suspend')].flat().join('; ') ||
      undefined
    )
  } catch (error) {
    if (!(error instanceof DecreeError)) throw error
    return `check \`token list\` for access tokens that were revoked later, because ${error.message.split('\n')[0]}`
  }
}

function warningOf(tokens: readonly Token[], state: string, command: string): string[] {
  if (tokens.length === 0) return []
  const names = listText(tokens.map(({ name }) => quoted(name)))
  return [
    `the backup contains access tokens that were ${state} later: ${names}; check \`token list\`, and ${command} them again`,
  ]
}

async function tokensIn(backup: BackupFile): Promise<readonly Token[]> {
  for await (const page of backup.read()) {
    const found = page.find(({ key }) => key >= ACCESS_KEY)
    if (found !== undefined) return found.key === ACCESS_KEY ? (decodeValue(found.value) as Token[]) : []
  }
  return []
}
