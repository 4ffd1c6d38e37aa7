// Modules and helpers for the tests of `decree-client dev`.
import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { startServer } from '../../client/server.ts'
import { freeAddress } from '../../proto/testing/addresses.ts'

export const ADDRESS = /running at (\S+),/
export const UNIQUE = 'unique index byEmail of user(email);'
export const moduleOf = (name: string, more = '') => `module ${name};
key user("user", id: string): {email: string};
export program add(id: string, n: int): int {
  log("adding", id);
  if n < 0 { abort "negative"; }
  put user(id) {email: "same"};
  return 6 / n;
}
${more}`
export const withAge = (source: string) =>
  source.replace('string}', 'string, age: int}').replace('"same"', '"same", age: n')

/** Saves a file atomically, as editors do. */
export function saveIn(directory: string, file: string, source: string): void {
  writeFileSync(join(directory, 'saving'), source)
  renameSync(join(directory, 'saving'), join(directory, file))
}

export async function startCluster() {
  const address = await freeAddress()
  return startServer({ myIp: address, nodeIps: address, memory: true, logLevel: 'silent' })
}

export const namesOf = async (list: Promise<readonly { readonly name: string }[]>) =>
  (await list).map(({ name }) => name)
