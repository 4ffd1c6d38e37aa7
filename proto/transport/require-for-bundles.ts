import { createRequire } from 'node:module'

/**
 * The global object, on which we temporarily install `require`.
 *
 * ES modules have no `require`, but CommonJS packages that are bundled into an ES module still need it to load Node.js
 * built-ins. `load-grpc.ts` removes the function afterwards.
 */
export const scope: { require?: NodeJS.Require | undefined } = globalThis

export const isShimInstalled = scope.require === undefined
if (isShimInstalled) scope.require = createRequire(process.execPath)
