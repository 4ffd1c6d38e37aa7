import { createRequire } from 'node:module'

/**
 * The global object, on which we temporarily install `require`.
 *
 * ES modules have no `require`, but CommonJS packages still call it when esbuild bundles them into an ES module. They
 * load only Node.js built-ins this way, so any base path will do. `load-grpc.ts` removes the function afterwards.
 */
export const scope: { require?: NodeJS.Require | undefined } = globalThis

export const isShimInstalled = scope.require === undefined
if (isShimInstalled) scope.require = createRequire(process.execPath)
