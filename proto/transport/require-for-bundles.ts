import { createRequire } from 'node:module'

/**
 * ES modules have no `require`, but CommonJS packages still call it after esbuild has bundled them into one. We supply
 * a global `require` until `load-grpc.ts` removes it. It only loads Node.js built-ins, so any base path will do.
 */
export const scope: { require?: NodeJS.Require | undefined } = globalThis

export const isShimInstalled = scope.require === undefined
if (isShimInstalled) scope.require = createRequire(process.execPath)
