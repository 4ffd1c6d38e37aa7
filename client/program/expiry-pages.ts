import { DecreeError } from '../errors.ts'
import type { Request } from './requests.ts'
import { type KeysRange, type Page, pageText, type ScanRange, scanPages } from './scan.ts'

/**
 * Yields the entries whose keys start with `prefix`, along with their expiry times. If a partly upgraded cluster cannot
 * report expiry times, calls `warn` and yields just the entries.
 */
export async function* expiryPages(
  request: Request,
  prefix: string,
  warn: (message: string) => void,
  range: ScanRange | KeysRange = {},
): AsyncGenerator<Page, void, undefined> {
  let hasBegun = false
  try {
    for await (const page of scanPages(request, prefix, range, pageText(range, true))) {
      hasBegun = true
      yield page
    }
  } catch (error) {
    const isOld = error instanceof DecreeError && ['syntax_error', 'version_mismatch'].includes(error.code)
    if (!isOld || hasBegun) throw error
    // Warn only if the cluster is partly upgraded. A `syntax_error` means that the cluster is too old to support
    // expiry, so there are no expiry times to lose.
    if (error.code === 'version_mismatch') warn(`The export does not include expiry times: ${error.message}.`)
    yield* scanPages(request, prefix, range)
  }
}

/** Whether any entry with the prefix has an expiry time. */
export async function hasExpiring(request: Request, prefix: string): Promise<boolean> {
  for await (const { entries } of expiryPages(request, prefix, () => {}, { keysOnly: true })) {
    if (entries.some(({ expiresMs }) => expiresMs !== undefined)) return true
  }
  return false
}
