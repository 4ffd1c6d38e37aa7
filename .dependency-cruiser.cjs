// Rules for imports between directories. `npm run check:static` enforces them with dependency-cruiser.

// The groups of files that several rows of the table refer to.
const ADMIN = 'client/{admin,admin.ts}'
const CLI = 'client/{cli,main.ts,start.ts}'
const FRONTENDS = 'client/frontends'
const IN_PROCESS = 'client/{in-process,local.ts,server.ts,extend.ts,conformance.ts}'
const POSTGRES = 'client/{postgres,in-process/postgres-engine}.ts'
const LIBRARY = ['client', 'lang', 'lang/tools', 'proto']
/** The data types of the language and of consensus, without the code that runs programs or the protocol. */
const VALUES = ['type lang', 'lang/**/{changed-record,keys,limits,size,suggestion,text,value,value-operations}.ts']
const RECORDS = ['type node/core/index.ts', 'node/core/types.ts']
const NODE_BASICS = ['proto', 'node/shared', 'node/codec', ...VALUES, ...RECORDS]

/**
 * Each row lists what its files may import, besides each other and npm packages. `type X` allows only `import type`.
 * A file belongs to the last row that matches it, so `lang` does not include `lang/tools`. Tests may import anything.
 * Paths may contain `{a,b}` for alternatives, and `**` for any number of directories.
 */
const MAY_IMPORT = {
  lang: [],
  'lang/tools': ['lang'],
  proto: [],
  scripts: [],

  // The files directly in node/: the entry point, and adapters between its subdirectories.
  node: [...NODE_BASICS, 'node/{server,settings}', 'node/{access,store}/index.ts', 'type node/engine'],
  'node/core': [],
  'node/shared': ['proto', 'node/core/assert.ts', ...VALUES, ...RECORDS],
  'node/codec': NODE_BASICS,
  'node/access': ['proto', ...VALUES],
  'node/store': [...NODE_BASICS, 'node/access', 'node/core/{assert,invariants}.ts'],
  'node/history': [...NODE_BASICS, 'lang/runtime/guard.ts', 'node/store/index.ts'],
  'node/watch': ['proto', 'node/shared', 'node/core/assert.ts', 'node/{history,store}/index.ts'],
  'node/distance': [...NODE_BASICS, 'node/{exec,peer}/index.ts'],
  // Only the executor, the parser and the engine on PostgreSQL run programs. Only the engine runs the core.
  'node/exec': [...NODE_BASICS, 'lang', 'node/access', 'node/core/assert.ts', 'node/{history,store}/index.ts'],
  'node/released': [...NODE_BASICS, 'lang/module/names.ts', 'node/exec/requests.ts'],
  'node/parser': ['lang', 'node/shared'],
  'node/postgres': [
    ...NODE_BASICS,
    'lang',
    'node/{access,api,parser,store,watch}/index.ts',
    'node/exec/shared.ts',
    'node/runtime/process-memory.ts',
  ],
  'node/engine': [...NODE_BASICS, 'node/{access,core,distance,exec,history,peer,store,watch}/index.ts'],
  'node/tls': ['proto'],
  'node/connections': ['proto', 'node/{access,shared,tls}'],
  'node/peer': [...NODE_BASICS, 'node/{connections,tls}'],
  'node/api': [
    ...NODE_BASICS,
    'lang/json',
    'node/{access,history,store,watch}/index.ts',
    'node/exec/{program-text,requests}.ts',
    'type node/engine',
  ],
  'node/forward': [
    ...NODE_BASICS,
    'node/{access,api,tls}',
    'node/exec/{program-text,requests,sessions/result-encoding}.ts',
  ],
  'node/metrics': ['proto', 'node/{access,shared}', 'type node/{api,exec,peer}', ...RECORDS],
  'node/conformance': ['node/{peer,store}/index.ts'],
  'node/settings': ['proto', 'node/shared', ...VALUES, ...RECORDS],
  'node/runtime': [...NODE_BASICS, 'node', 'node/{access,api,engine,exec,metrics,parser,peer,store}'],
  'node/server': [
    ...NODE_BASICS,
    'node',
    'node/{access,api,connections,forward,metrics,peer,postgres,runtime,settings,store,tls}',
    'lang/tools/visible.ts',
    'type node/exec/index.ts',
  ],

  // The library must not load server, administration or command-line code.
  client: LIBRARY,
  [IN_PROCESS]: [
    ...LIBRARY,
    'client/admin/{modules,migration}',
    'client/admin/{cancellable,leader-client,tokens}.ts',
    'type client/admin/{administer,background}.ts',
    'node/{runtime/local,server/embedded}.ts',
    'node/{conformance,peer,store}/index.ts',
  ],
  [POSTGRES]: [...LIBRARY, IN_PROCESS, 'client/admin/modules', 'node/postgres/index.ts'],
  [ADMIN]: [...LIBRARY, 'type node/api/status.ts'],
  [FRONTENDS]: [...LIBRARY, ADMIN],
  [CLI]: [
    ...LIBRARY,
    ADMIN,
    FRONTENDS,
    IN_PROCESS,
    POSTGRES,
    'node/{server/embedded,shared/version}.ts',
    'node/postgres/{address,driver,failures}.ts',
  ],
  'client/console': [...LIBRARY, ADMIN, `type ${FRONTENDS}`],
}

/**
 * The parts of a large directory, from top to bottom. A part may import code only from the parts below it, and types from
 * any part. Files that are not listed are at the top.
 */
const LAYERS = {
  'node/exec': [
    'admin',
    'admission',
    'scheduling',
    'expiry',
    'indexes',
    'programs',
    'monitoring',
    'sessions',
    'pending',
    '{attempt,host,options,requests}.ts',
  ],
  'node/store': [
    'disk',
    '{lmdb,sorted}',
    'redis',
    'memory',
    '{durable-store,deletion-recovery,checkpointer,state-overlay}.ts',
    'transfer',
    '{merged,recent-decrees.ts}',
    'format',
    'wal',
    'directory',
    '{errors,storage,store,tables}.ts',
  ],
}
const CLUSTER_EXECUTOR = 'node/exec/{cluster,index.ts}'

const ROWS = Object.keys(MAY_IMPORT)
const PRODUCT = '^(lang|node|client|proto)/'
const SOURCES = '^(lang|node|client|proto|scripts|test|bench)/'
const TESTS = '\\.test\\.ts$|/testing/'

/** Converts a path of the table to a regular expression. The name of a row matches only the files of that row. */
function toPattern(path) {
  const expand = (glob) => {
    const pattern = glob.replaceAll('.', '\\.').replaceAll('/**/', '/(|.+/)')
    return `${pattern.replaceAll('{', '(').replaceAll(',', '|').replaceAll('}', ')')}(/|$)`
  }
  const laterRows = ROWS.includes(path) ? ROWS.slice(ROWS.indexOf(path) + 1) : []
  return `^${laterRows.map((row) => `(?!${expand(row)})`).join('')}${expand(path)}`
}

function forbid(name, from, to) {
  return { name, severity: 'error', from, to }
}

function rulesForRow([row, allowed]) {
  const from = { path: toPattern(row), pathNot: TESTS }
  const code = [row, ...allowed.filter((path) => !path.startsWith('type '))].map(toPattern)
  const types = allowed.filter((path) => path.startsWith('type ')).map((path) => toPattern(path.slice('type '.length)))
  return [
    forbid(`imports of ${row}`, from, { path: SOURCES, pathNot: code, dependencyTypesNot: ['type-only'] }),
    forbid(`type imports of ${row}`, from, {
      path: SOURCES,
      pathNot: [...code, ...types],
      dependencyTypes: ['type-only'],
    }),
  ]
}

function rulesForLayers([directory, layers]) {
  const patterns = layers.map((layer) => toPattern(`${directory}/${layer}`))
  return patterns.map((path, position) =>
    forbid(
      `layers of ${directory}`,
      { path, pathNot: TESTS },
      { path: toPattern(directory), pathNot: patterns.slice(position), dependencyTypesNot: ['type-only'] },
    ),
  )
}

module.exports = {
  forbidden: [
    ...Object.entries(MAY_IMPORT).flatMap(rulesForRow),
    ...Object.entries(LAYERS).flatMap(rulesForLayers),
    // The PostgreSQL engine uses the rest of node/exec.
    forbid(
      'no-cluster-in-shared-executor',
      { path: '^node/exec/', pathNot: [TESTS, toPattern(CLUSTER_EXECUTOR)] },
      { path: toPattern(CLUSTER_EXECUTOR) },
    ),
    // Cycles through `import type` count too, except in test/: the parts of a simulation refer to the world that owns them.
    forbid('no-cycles', { pathNot: '^test/' }, { circular: true }),
    forbid('no-cycles', { path: '^test/' }, { circular: true, viaOnly: { dependencyTypesNot: ['type-only'] } }),
    forbid('no-harness-in-support', { path: '^test/support/' }, { path: '^(test/harness|bench)/' }),
    forbid('no-unresolved-imports', {}, { couldNotResolve: true }),
    forbid('no-test-code-in-product', { path: PRODUCT, pathNot: TESTS }, { path: TESTS }),
    forbid(
      'no-undeclared-packages',
      { path: PRODUCT, pathNot: [TESTS, '^client/console/'] },
      { dependencyTypes: ['npm-no-pkg', 'npm-unknown'], dependencyTypesNot: ['type-only', 'npm-peer'] },
    ),
    // The core is deterministic, so it uses neither packages nor Node.js. biome.json forbids the corresponding globals.
    forbid('no-packages-in-core', { path: '^node/core/', pathNot: TESTS }, { pathNot: SOURCES }),
    // The Redis client is optional, so only the Redis store may load it.
    forbid(
      'redis-only-in-its-store',
      { path: PRODUCT, pathNot: '^node/store/redis/' },
      { path: 'node_modules/@redis/' },
    ),
    // Applications and the HTTP API also use decree/admin.
    forbid(
      'no-terminal-in-admin',
      { path: toPattern(ADMIN), pathNot: TESTS },
      { path: '^(node:)?(readline|tty|repl)(/|$)|node_modules/(commander|readline-sync)/' },
    ),
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    exclude: { path: '^(dist|data)/' },
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.json' },
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['import', 'require', 'node', 'default', 'types'],
    },
  },
}
