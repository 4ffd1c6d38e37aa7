import { createRequire } from 'node:module'

/**
 * esbuild leaves the `require` of CommonJS packages as it is in an ES module, where there is none. Its code finds a global one.
 * See `load-grpc.ts`, which removes it again. Only modules of Node.js are left to it, so it may begin anywhere.
 */
export const scope: { require?: NodeJS.Require | undefined } = globalThis

export const isOwn = scope.require === undefined
if (isOwn) scope.require = createRequire(process.execPath)
