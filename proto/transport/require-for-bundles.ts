import { createRequire } from 'node:module'

/**
 * When esbuild bundles CommonJS packages into an ES module, it keeps `require` calls although ES modules have no
 * `require`. We supply a global one, which `load-grpc.ts` removes again. It only loads Node.js built-ins, so its base
 * path does not matter.
 */
export const scope: { require?: NodeJS.Require | undefined } = globalThis

export const isOwn = scope.require === undefined
if (isOwn) scope.require = createRequire(process.execPath)
