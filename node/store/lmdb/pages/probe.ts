import { closeSync, existsSync, openSync } from 'node:fs'
import { join } from 'node:path'
import { reasonOf } from '../../../../proto/util/reason.ts'
import { StoreError } from '../../errors.ts'
import { checkMetaPages } from './meta.ts'

// Some damaged data files make lmdb crash the process instead of throwing an error. The functions in this file detect
// the damage before it can cause a crash.

/** Throws a StoreError with code `corrupt` or `unusable` if lmdb would be unable to open the files in the directory. */
export function throwIfUnopenable(directory: string): void {
  let fault: string | null
  try {
    fault = inspect(join(directory, 'data.mdb'), checkMetaPages)
    inspect(join(directory, 'lock.mdb'), () => null)
  } catch (thrown) {
    const message = `the data file in ${directory} cannot be opened: ${reasonOf(thrown)}.`
    throw new StoreError('unusable', message, thrown)
  }
  if (fault !== null) throw new StoreError('corrupt', `the data file in ${directory} ${fault}.`)
}

/**
 * Opens a file for reading and writing, and passes its descriptor to `look`. Returns the problem that `look` finds, or
 * null if there is no problem or the file does not exist.
 */
function inspect(file: string, look: (descriptor: number) => string | null): string | null {
  if (!existsSync(file)) return null
  const descriptor = openSync(file, 'r+')
  try {
    return look(descriptor)
  } finally {
    closeSync(descriptor)
  }
}
