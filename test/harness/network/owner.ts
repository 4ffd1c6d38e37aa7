import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import type { Socket } from 'node:net'

/**
 * The kernel reports its connections page by page, and may omit some while others are opened or closed. So a search
 * reads them up to this many times.
 */
const READS_MAX = 20

/**
 * Finds the local process that opened a TCP connection over IPv4. Requires Linux, because it reads `/proc`.
 *
 * Reading the kernel's table blocks this process for 5 to 100 ms. If that happened often, nodes would abandon
 * connections that are waiting to be accepted, and open new ones faster than the proxies can handle them.
 */
export class Owners {
  readonly #names = new Map<number, string>()
  readonly #readTable: () => string
  /** The most recently read table. It includes connections that were still waiting to be accepted. */
  #table = ''

  constructor(readTable = () => readFileSync('/proc/net/tcp', 'latin1')) {
    this.#readTable = readTable
  }

  /** Assigns `name` to a process. Several may have the same name. */
  name(pid: number, name: string): void {
    this.#names.set(pid, name)
  }

  /**
   * Returns the name of the process at the other end of an accepted connection, or undefined if it is not a named
   * process.
   */
  find({ localAddress = '', localPort = 0, remoteAddress, remotePort = 0 }: Socket): string | undefined {
    // A connection that was reset has no other end.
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
 * Lines have the form `1: 0100007F:A3C1 0200007F:C383 01 … uid timeout inode …`: number, local address, remote address,
 * state and further fields. The inode is 0 if the process has closed the socket.
 */
function inodeOf(table: string, ends: string): string | undefined {
  const from = table.indexOf(ends)
  return from < 0 ? undefined : table.slice(from, table.indexOf('\n', from)).split(/\s+/)[8]
}

/**
 * The kernel prints the four bytes of the host as one number in the machine's byte order (little-endian), so the last
 * one comes first.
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

/** Returns `otherwise` if `look` throws, because processes and their files may disappear while they are being read. */
function orElse<T>(look: () => T, otherwise: T): T {
  try {
    return look()
  } catch {
    return otherwise
  }
}
