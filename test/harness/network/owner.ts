import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import type { Socket } from 'node:net'

/**
 * The maximum number of times that one lookup reads `/proc/net/tcp`. Retries are needed because the kernel generates
 * the file page by page, and may skip rows while connections are being opened or closed.
 */
const READS_MAX = 20

/**
 * Finds the local process that opened a TCP connection over IPv4. Requires Linux, because it reads `/proc`.
 *
 * The connection table, `/proc/net/tcp`, is cached because reading it blocks this process for 5 to 100 ms. This process
 * also proxies the traffic between the nodes. If it blocked often, the nodes would time out and reconnect faster than
 * it could accept their connections.
 */
export class ConnectionOwners {
  readonly #names = new Map<number, string>()
  readonly #readTable: () => string
  /**
   * The cached contents of `/proc/net/tcp`. A connection appears in the file even before we accept it, so one read can
   * cover a whole burst of connections.
   */
  #table = ''

  constructor(readTable = () => readFileSync('/proc/net/tcp', 'latin1')) {
    this.#readTable = readTable
  }

  /** Registers a process under `name`. Several processes may share a name. */
  name(pid: number, name: string): void {
    this.#names.set(pid, name)
  }

  /**
   * Returns the name of the process at the other end of an accepted connection. Returns undefined if that process has
   * not been registered with `name()`.
   */
  find({ localAddress = '', localPort = 0, remoteAddress, remotePort = 0 }: Socket): string | undefined {
    // The remote address is unavailable if the connection has been reset.
    if (remoteAddress === undefined) return undefined
    const ends = `${hexOf(remoteAddress, remotePort)} ${hexOf(localAddress, localPort)}`
    const known = this.#holderOf(inodeOf(this.#table, ends))
    if (known !== undefined) return known
    for (let reads = 0; reads < READS_MAX; reads += 1) {
      this.#table = this.#readTable()
      const inode = inodeOf(this.#table, ends)
      if (inode !== undefined) return this.#holderOf(inode)
    }
    return undefined
  }

  #holderOf(inode: string | undefined): string | undefined {
    if (inode === undefined) return undefined
    return [...this.#names].find(([pid]) => holds(pid, `socket:[${inode}]`))?.[1]
  }
}

/**
 * Finds a connection in the contents of `/proc/net/tcp` and returns its socket inode, which is 0 if the process has
 * closed the socket.
 *
 * Lines have the form `1: 0100007F:A3C1 0200007F:C383 01 … uid timeout inode …`: row number, local address, remote
 * address, state and further fields.
 */
function inodeOf(table: string, ends: string): string | undefined {
  const from = table.indexOf(ends)
  return from < 0 ? undefined : table.slice(from, table.indexOf('\n', from)).split(/\s+/)[8]
}

/**
 * Formats an address as it appears in `/proc/net/tcp`. The kernel prints an IPv4 address as one number in host byte
 * order (little-endian), so the four bytes are reversed.
 */
function hexOf(host: string, port: number): string {
  const bytes = Buffer.from(host.split('.').map(Number).reverse())
  return `${bytes.toString('hex')}:${port.toString(16).padStart(4, '0')}`.toUpperCase()
}

function holds(pid: number, link: string): boolean {
  const folder = `/proc/${pid}/fd`
  const files = orElse(() => readdirSync(folder), [])
  return files.some((file) => orElse(() => readlinkSync(`${folder}/${file}`), '') === link)
}

/**
 * Calls `look`, and returns `otherwise` if it throws. Reads from `/proc` can fail at any time, because a process may
 * exit or close a file.
 */
function orElse<T>(look: () => T, otherwise: T): T {
  try {
    return look()
  } catch {
    return otherwise
  }
}
