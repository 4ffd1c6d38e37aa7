import { createRequire } from 'node:module'

/**
 * When esbuild bundles CommonJS packages into an ES module, it keeps their `require` calls, although ES modules have no
 * `require`. We therefore define a global `require`, which `load-grpc.ts` later removes. The path passed to
 * `createRequire` does not matter, because the remaining calls load only Node.js built-ins.
 */
export const scope: { require?: NodeJS.Require | undefined } = globalThis

export const isShimInstalled = scope.require === undefined
if (isShimInstalled) scope.require = createRequire(process.execPath)
