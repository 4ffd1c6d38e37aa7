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
 * directory lacks. A file outside a directory of backups has no later state to compare with.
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
    const valid = new Set((await tokensIn(latest).finally(latest.close)).map(({ hash }) => hash))
    const names = tokens.filter(({ hash }) => !valid.has(hash)).map(({ name }) => quoted(name))
    if (names.length === 0) return undefined
    return `the backup contains access tokens that were revoked later: ${listText(names)}; check \`token list\`, and revoke them again`
  } catch (error) {
    if (!(error instanceof DecreeError)) throw error
    return `check \`token list\` for access tokens that were revoked later, because ${error.message.split('\n')[0]}`
  }
}

async function tokensIn(backup: BackupFile): Promise<readonly Token[]> {
  for await (const page of backup.read()) {
    const found = page.find(({ key }) => key >= ACCESS_KEY)
    if (found !== undefined) return found.key === ACCESS_KEY ? (decodeValue(found.value) as Token[]) : []
  }
  return []
}
