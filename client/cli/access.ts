import { readFileSync } from 'node:fs'
import type { ChannelCredentials } from '@grpc/grpc-js'
import { reasonOf } from '../../proto/util/reason.ts'
import { credentialsOf } from '../access.ts'
import { VARIABLES, variable } from '../environment.ts'
import { DecreeError } from '../errors.ts'
import type { SharedOptions } from './shared-options.ts'
import { UsageError } from './usage.ts'

/**
 * Loads the certificates and token specified by options and environment variables. Throws a `UsageError` if the options
 * conflict or the credentials cannot be loaded.
 */
export async function readCredentials(given: SharedOptions): Promise<ChannelCredentials> {
  const { ca = variable('ca'), cert = variable('cert'), key = variable('key') } = given
  if (ca === undefined && (cert ?? key) !== undefined) {
    throw new UsageError('--cert and --key need --ca, the CA certificates used to verify servers.')
  }
  const token = given.askToken ? await askToken(given) : tokenOf(given)
  try {
    const names = { ca: nameOf('ca', given), cert: nameOf('cert', given), key: nameOf('key', given) }
    return credentialsOf({ tls: ca === undefined ? undefined : { ca, cert, key }, token }, names)
  } catch (error) {
    if (error instanceof DecreeError) throw new UsageError(`${error.message}.`)
    throw error
  }
}

/** Returns the name of the option or environment variable that specified `file`. Error messages use this name. */
function nameOf(file: 'ca' | 'cert' | 'key', given: SharedOptions): string {
  return given[file] === undefined && variable(file) !== undefined ? VARIABLES[file] : `--${file}`
}

async function askToken({ tokenFile }: SharedOptions): Promise<string> {
  if (tokenFile !== undefined) throw new UsageError('--token-file and --ask-token cannot be used together.')
  const { default: readlineSync } = await import('readline-sync')
  return readlineSync.question('Access token: ', { hideEchoBack: true, mask: '' })
}

function tokenOf({ tokenFile }: SharedOptions): string | undefined {
  if (tokenFile === undefined) return variable('token')
  let text: string
  try {
    text = readFileSync(tokenFile, 'utf8').trim()
  } catch (error) {
    throw new UsageError(`--token-file: ${tokenFile} cannot be read: ${reasonOf(error)}.`)
  }
  if (text === '') throw new UsageError(`--token-file: ${tokenFile} is empty.`)
  return text
}
