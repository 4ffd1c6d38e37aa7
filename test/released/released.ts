import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { brotliDecompressSync } from 'node:zlib'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))

/** The released versions from which upgrades are supported. */
export const RELEASED = [
  '0.1.0',
  '0.2.0-dev',
  '78228cdf',
  '0.2.0',
  '0.3.0',
  '0.4.0',
  '0.5.0',
  '0.6.0',
  '0.7.0',
  '0.8.0',
] as const

/** A version that `unpackServer` can unpack. */
export type Release = (typeof RELEASED)[number]

/** Where the releases that have an etcd port look for the script of its thread. */
const ETCD_THREADS: Partial<Record<Release, string>> = {
  '78228cdf': 'client/etcd/thread.js',
  '0.2.0': 'client/frontends/etcd/thread.js',
  '0.3.0': 'client/frontends/etcd/thread.js',
  '0.4.0': 'client/frontends/etcd/thread.js',
  '0.5.0': 'client/frontends/etcd/thread.js',
  '0.6.0': 'client/frontends/etcd/thread.js',
  '0.7.0': 'client/frontends/etcd/thread.js',
  '0.8.0': 'client/frontends/etcd/thread.js',
}

/** Unpacks a released version of the server (see pack.mjs) into an empty directory. Returns the script to run. */
export function unpackServer(version: Release, directory: string): string {
  const script = join(directory, 'node/server/server.mjs')
  unpack(version, script)
  const thread = ETCD_THREADS[version]
  if (thread !== undefined) {
    unpack(`${version}-etcd`, join(directory, thread))
    writeFileSync(join(directory, 'client/package.json'), '{ "type": "module" }')
  }
  // The server looks for `node_modules` and `proto` in the ancestors of the script's directory.
  for (const name of ['node_modules', 'proto']) symlinkSync(join(ROOT, name), join(directory, name))
  return script
}

/** Unpacks the module compiler of a release into an empty directory. Returns the script, which exports `compileModule`. */
export function unpackChecker(
  version: '0.3.0' | '0.4.0' | '0.5.0' | '0.6.0' | '0.7.0' | '0.8.0',
  directory: string,
): string {
  return unpackLibrary(`${version}-checker`, directory)
}

/** Like `unpackChecker`, for a script that exports `compile` and `toEncoded`. */
export function unpackInterpreter(version: '0.5.0', directory: string): string {
  return unpackLibrary(`${version}-interpreter`, directory)
}

/** Like `unpackChecker`, for a script that exports `mirror` and `clusterOf`. */
export function unpackMirror(version: '0.8.0', directory: string): string {
  return unpackLibrary(`${version}-mirror`, directory)
}

function unpackLibrary(name: string, directory: string): string {
  const script = join(directory, 'library.mjs')
  unpack(name, script)
  symlinkSync(join(ROOT, 'node_modules'), join(directory, 'node_modules'))
  return script
}

function unpack(name: string, path: string): void {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, brotliDecompressSync(readFileSync(new URL(`${name}.mjs.br`, import.meta.url))))
}
