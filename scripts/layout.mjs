// The paths that the build depends on. Source paths are relative to the repository's root.

/** The directories with TypeScript sources. */
export const SOURCE_DIRECTORIES = ['lang', 'node', 'client', 'proto', 'test', 'bench']

/**
 * The modules in client/ that the package exports. Applications import `index` as `decree`, `local` as `decree/local`,
 * and so on.
 */
export const EXPORTS = ['index', 'admin', 'local', 'postgres', 'server', 'extend', 'conformance', 'keyv']

/** The entry points for executables and worker threads. Each has the same path in dist/ as in the source tree. */
export const ENTRY_POINTS = [
  'client/main',
  'client/start',
  'client/frontends/http/thread',
  'client/frontends/etcd/thread',
  'node/main',
  'node/parser/worker',
  'node/store/sorted/worker',
]

/** The subdirectory of dist/ for the package's exported modules, and for code that several bundles share. */
export const PACKAGE_DIRECTORY = 'package'

/** The web console's directory, both in the sources and in dist/. */
export const CONSOLE_DIRECTORY = 'client/console'

/**
 * The base path of the grammar's files. The `.ohm` file defines the grammar, and the `.ts` file loads it. The
 * `-recipe.ts` file is a placeholder that the build replaces with the precompiled grammar.
 */
export const GRAMMAR = 'lang/parse/grammar'

/** The module that parses the etcd port's programs, and the placeholder that the build replaces with the results. */
export const PREPARSED = { source: 'client/frontends/etcd/preparse.ts', placeholder: 'lang/parse/preparsed.ts' }

/**
 * A handwritten replacement for the generated `decree.v1.Value` codec. It passes values through without decoding them.
 */
export const WIRE_VALUE = 'proto/wire/wire-value.ts'

/** The path of the `require` shim. The shim is bundled as a separate file so that it runs before grpc-js is loaded. */
export const REQUIRE_SHIM = 'proto/transport/require-for-bundles.ts'

/** Everything in dist/ that the bundling step writes. */
export const BUNDLE_OUTPUTS = [
  PACKAGE_DIRECTORY,
  ...ENTRY_POINTS.map((name) => `${name}.js`),
  `${GRAMMAR}-recipe.js`,
  `${GRAMMAR}.ohm`,
]
