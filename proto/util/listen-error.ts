import { reasonOf } from './reason.ts'

/** Explains why listening on `address` (`host:port`) failed, as a sentence fragment. */
export function describeListenError(address: string, error: unknown): string {
  const cannot = `cannot listen on ${address}`
  switch ((error as NodeJS.ErrnoException).code) {
    case 'EADDRINUSE':
      return `another process is using ${address}; choose another port`
    case 'EADDRNOTAVAIL':
      return `${cannot}: this machine has no such address`
    case 'EACCES':
      return `${cannot}: permission denied; choose a port above 1023`
    case 'ENOTFOUND':
    case 'EAI_AGAIN':
      return `${cannot}: unknown host`
    default:
      return `${cannot}: ${reasonOf(error)}`
  }
}
