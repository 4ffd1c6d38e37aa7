import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { brotliDecompressSync } from 'node:zlib'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))

/** The released versions from which upgrades are supported. */
export const RELEASED = ['0.1.0', '0.2.0-dev', '78228cdf', '0.2.0'] as const

/** Unpacks a released version of the server (see pack.mjs) into an empty directory. Returns the script to run. */
export function unpackServer(version: (typeof RELEASED)[number], directory: string): string {
  const script = join(directory, 'server.mjs')
  writeFileSync(script, brotliDecompressSync(readFileSync(new URL(`${version}.mjs.br`, import.meta.url))))
  // The server looks for `node_modules` and `proto` in the script's directory and its ancestors, so create symlinks
  // next to the script.
  for (const name of ['node_modules', 'proto']) symlinkSync(join(ROOT, name), join(directory, name))
  return script
}
