import { randomInt } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** Replaces DNS lookups, so that no DNS server is queried. */
const HOOK = `
const { promises } = require('node:dns')
const { readFileSync } = require('node:fs')
const { lookup, resolveTxt } = promises
const unknown = (name) => Object.assign(new Error('getaddrinfo ENOTFOUND ' + name), { code: 'ENOTFOUND' })
promises.lookup = async (name) => {
  const address = JSON.parse(readFileSync(__dirname + '/names.json', 'utf8'))[name]
  if (address === undefined) throw unknown(name)
  return [{ address, family: 4 }]
}
promises.resolveTxt = async (name) => {
  throw unknown(name)
}
exports.restore = () => Object.assign(promises, { lookup, resolveTxt })
`

/** Fake host names that resolve only in a test's processes. The test can change a name's address at any time. */
export class FakeDns {
  readonly #directory = mkdtempSync(join(tmpdir(), 'decree-names-'))
  readonly #hook = join(this.#directory, 'hook.cjs')
  readonly #addresses: Record<string, string> = {}

  constructor() {
    writeFileSync(this.#hook, HOOK)
    this.#save()
  }

  /** The command prefix that lets a child process resolve the fake host names. */
  get prefix(): readonly string[] {
    return ['env', `NODE_OPTIONS=--require ${this.#hook}`]
  }

  /** Sets or changes the address of a name. */
  set(name: string, address: string): void {
    this.#addresses[name] = address
    this.#save()
  }

  forget(name: string): void {
    delete this.#addresses[name]
    this.#save()
  }

  /** Makes the fake host names resolve in this process. Returns a function that restores normal DNS lookups. */
  install(): () => void {
    return (createRequire(import.meta.url)(this.#hook) as { restore(): void }).restore
  }

  close(): void {
    rmSync(this.#directory, { recursive: true })
  }

  #save(): void {
    writeFileSync(join(this.#directory, 'names.json'), JSON.stringify(this.#addresses))
  }
}

/** Returns loopback addresses that are unlikely to be in use. */
export function randomHosts(count: number): string[] {
  const network = `127.${randomInt(1, 255)}.${randomInt(0, 255)}`
  return Array.from({ length: count }, (_, n) => `${network}.${n + 1}`)
}
