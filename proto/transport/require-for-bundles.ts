import { createRequire } from 'node:module'

/**
 * CommonJS packages still call `require` after esbuild bundles them into an ES module, where it does not exist. So we
 * install a global `require`, and `load-grpc.ts` removes it afterwards. The packages use it only for Node.js built-ins,
 * so any base path will do.
 */
export const scope: { require?: NodeJS.Require | undefined } = globalThis

export const isShimInstalled = scope.require === undefined
if (isShimInstalled) scope.require = createRequire(process.execPath)
