// What the build makes of the sources, apart from one file for each module.

/**
 * What the package exports, by the names of modules in client/: `index` is `decree`, `local` is `decree/local`. To add one, name it
 * here.
 */
export const EXPORTED = ['index', 'admin', 'local', 'postgres', 'server', 'extend', 'conformance', 'keyv']

/** Programs and threads. In dist/, they have the same places as in the sources. */
export const PROGRAMS = [
  'client/main',
  'client/start',
  'client/http/thread',
  'client/etcd/thread',
  'node/main',
  'node/parser/worker',
]

/** Where in dist/ the exported modules are, and what they and the programs share. */
export const LIBRARY = 'package'

/** Everything of these in dist/. The files that package.json names for the package, and the console, are all that it needs. */
export const PARTS = [
  LIBRARY,
  ...PROGRAMS.map((name) => `${name}.js`),
  'lang/grammar-recipe.js',
  'lang/grammar.ohm',
]
