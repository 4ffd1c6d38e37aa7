import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { brotliDecompressSync } from 'node:zlib'
import { onTestFinished } from 'vitest'
import type { administer } from '../../client/admin.ts'
import type { connect } from '../../client/index.ts'
import { PREVIOUS_RELEASE } from '../../proto/wire/features.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const PREVIOUS = PREVIOUS_RELEASE.version

/** Unpacks saved data (see README.md) into a directory that lasts until the end of the test. */
export function unpackData(name: string): string {
  const directory = temporaryDirectory()
  execFileSync('tar', ['-xJf', fileURLToPath(new URL(`data/${name}.tar.xz`, import.meta.url)), '-C', directory])
  return directory
}

/** Unpacks the previous release's server into an empty directory. Returns the script to run. */
export function unpackPreviousServer(directory: string): string {
  unpack(`${PREVIOUS}-etcd`, join(directory, 'client/frontends/etcd/thread.js'))
  writeFileSync(join(directory, 'client/package.json'), '{ "type": "module" }')
  return unpackServer(PREVIOUS, directory)
}

/** The same for the release before that, which this build must reject. */
export function unpackTooOldServer(directory: string): string {
  return unpackServer('0.8.0', directory)
}

function unpackServer(version: string, directory: string): string {
  const script = join(directory, 'node/server/server.mjs')
  unpack(version, script)
  // The server looks for `node_modules` and `proto` in the ancestors of the script's directory.
  for (const name of ['node_modules', 'proto']) symlinkSync(join(ROOT, name), join(directory, name))
  return script
}

export function importPreviousLibrary(): Promise<{ connect: typeof connect; administer: typeof administer }> {
  return import(unpackLibrary(`${PREVIOUS}-library`, temporaryDirectory()))
}

/** Unpacks the previous release's interpreter. Returns the script, which exports `compile` and `toEncoded`. */
export function unpackInterpreter(directory: string): string {
  return unpackLibrary(`${PREVIOUS}-interpreter`, directory)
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

function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'decree-released-'))
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
  return directory
}
