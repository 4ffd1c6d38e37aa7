import { existsSync } from 'node:fs'

/**
 * Returns the URL of a compiled worker script. `path` is relative to node/, and has no extension. A worker thread cannot
 * load TypeScript, so the compiled script is needed even when running from source. `npm test` builds it first.
 *
 * Returns null if the script is missing. This happens when an application bundles `decree/local` into a single file.
 */
export function workerScript(path: string): URL | null {
  // Some bundlers remove `import.meta`.
  const here: string | undefined = import.meta.url
  if (here === undefined) return null
  const script = new URL(here.endsWith('.ts') ? `../../dist/node/${path}.js` : `../${path}.js`, here)
  return existsSync(script) ? script : null
}
