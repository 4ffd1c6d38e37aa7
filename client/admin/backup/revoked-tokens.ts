import { stat } from 'node:fs/promises'
import { basename, dirname } from 'node:path'
import { quoted } from '../../../lang/tools/visible.ts'
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { decodeValue, encodeValue } from '../../value.ts'
import { listText } from '../words.ts'
import { readDirectory } from './directory.ts'
import { ACCESS_KEY } from './format.ts'
import { findEnd } from './periods.ts'
import type { BackupFile } from './reader.ts'
import { type RecoveryPoint, recover } from './recovery.ts'
import { parseName } from './series.ts'

/** A token as `Tokens.encode` stores it. A suspended token expires at 1, and has its real expiry or 0 in `suspended`. */
type Token = {
  readonly name: string
  readonly hash: string
  readonly admin: boolean
  readonly read: readonly string[]
  readonly write: readonly string[]
  readonly call?: readonly string[]
  readonly expires: number | null
  readonly suspended?: number
}

/** How a full restore treats access tokens. */
export interface TokenChoice {
  /**
   * The name of an administrator's token that is valid after the restore. It is needed only if all administrators in the
   * backup were revoked later. It can name a token that was added later, or one in the backup.
   */
  readonly keepAdmin?: string | undefined
}

/**
 * Returns `backup` with the access tokens suspended that a later state in its directory has revoked, suspended or
 * restricted, and a warning that names them. Throws a `DecreeError` if that would leave no administrator.
 */
export async function suspendRevokedTokens(
  path: string,
  backup: BackupFile,
  { keepAdmin, confirm }: TokenChoice & Pick<RecoveryPoint, 'confirm'>,
): Promise<Pick<BackupFile, 'read'> & { readonly warning?: string }> {
  const tokens = await tokensIn(backup)
  if (tokens.length === 0) return backup
  const states = await laterTokens(path, backup).catch(async (error: unknown) => {
    if (!(error instanceof DecreeError)) throw error
    const warning = `The backup may contain access tokens that were revoked later, because ${error.message.split('\n')[0]}.`
    if (!(await confirm?.(warning))) throw invalid(warning)
    return []
  })
  const revoked = tokens.filter(
    (token) => token.suspended === undefined && states.some((later) => !later.some((each) => covers(each, token))),
  )
  if (revoked.length === 0) return backup
  const restored = tokens.map((token) =>
    revoked.includes(token) ? { ...token, expires: 1, suspended: token.expires ?? 0 } : token,
  )
  if (!restored.some(isPermanentAdmin)) {
    // Whoever caused the damage may have added the later administrators, so only the user can choose.
    const admins = [...(states.at(-1) ?? []), ...tokens].filter(isPermanentAdmin)
    const kept = admins.find(({ name }) => name === keepAdmin)
    if (kept === undefined)
      throw invalid(
        `every administrator's token in the backup was revoked later. Choose the one that stays valid with --keep-admin, or the option keepAdmin: ${listText([...new Set(admins.map(({ name }) => quoted(name)))])}`,
      )
    const at = restored.findIndex(({ name }) => name === kept.name)
    restored[at < 0 ? restored.length : at] = kept
  }
  const value = encodeValue(restored, 'the access tokens')
  const names = revoked.filter(({ name }) =>
    restored.some((each) => each.name === name && each.suspended !== undefined),
  )
  const warning = `access tokens that were revoked, suspended or restricted later are restored as suspended: ${listText(names.map(({ name }) => quoted(name)))}`
  return {
    ...(names.length > 0 && { warning }),
    async *read() {
      for await (const page of backup.read())
        yield page.map((entry) => (entry.key === ACCESS_KEY ? { ...entry, value } : entry))
    },
  }
}

/** Whether `later` is the same token, is not suspended, and still has all the rights. */
function covers(later: Token, { hash, admin, read, write, call = [] }: Token): boolean {
  if (later.hash !== hash || later.suspended !== undefined) return false
  const includes = (prefixes: readonly string[], wanted: readonly string[]) =>
    wanted.every((each) => prefixes.some((prefix) => each.startsWith(prefix)))
  const mayCall = (grant: string) => later.call?.some((each) => each === grant || each === grant.replace(/\..*/, '.*'))
  return later.admin || (!admin && includes(later.read, read) && includes(later.write, write) && call.every(mayCall))
}

function isPermanentAdmin({ admin, expires }: Token): boolean {
  return admin && expires === null
}

/** Returns the tokens at the end of each history that outlasts the backup: its cluster's, and those restored from it. */
async function laterTokens(path: string, { head }: BackupFile): Promise<readonly (readonly Token[])[]> {
  const isDirectory = (await stat(path)).isDirectory()
  const directory = await readDirectory(isDirectory ? path : dirname(path)).catch((error: unknown) => {
    // A single backup may be in a directory that the user cannot list.
    if (isDirectory || parseName(basename(path))) throw error
    return { path, files: [], chains: [], unusable: [] }
  })
  const clusters = new Set([head.cluster])
  for (const { origin, restoredFrom } of directory.chains)
    if (restoredFrom && clusters.has(restoredFrom.cluster)) clusters.add(origin.cluster)
  const related = directory.chains.filter(({ origin }) => clusters.has(origin.cluster))
  const states: (readonly Token[])[] = []
  for (const history of new Set(related.map((chain) => chain.history))) {
    const chains = related.filter((chain) => chain.history === history)
    const end = (await findEnd({ ...directory, chains }))?.coverage
    if (end === undefined || end.timeMs < head.timeMs || end.revision === head.revision) continue
    const isAllowed = (chain: (typeof chains)[number]) => chains.some((each) => each.path === chain.path)
    const latest = await recover(directory.path, { prefix: ACCESS_KEY, at: end.revision }, isAllowed, directory)
    states.push(await tokensIn(latest).finally(latest.close))
  }
  // A cluster cannot drop all its tokens, so a state without any comes from a time before the first one.
  return states.filter((tokens) => tokens.length > 0)
}

async function tokensIn(backup: BackupFile): Promise<readonly Token[]> {
  for await (const page of backup.read()) {
    const found = page.find(({ key }) => key >= ACCESS_KEY)
    if (found !== undefined) return found.key === ACCESS_KEY ? (decodeValue(found.value) as Token[]) : []
  }
  return []
}
