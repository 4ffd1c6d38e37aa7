import { expect, it } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { CLIENT, projectRoot, runCommand, SERVER } from '../support/commands.ts'

/**
 * Runs when the command exits. The optimized loop depends on a function that is garbage, so the next full collection
 * discards the loop's code. Comparing small arrays moves them off the heap, which eventually starts that collection.
 */
const PROVOKE_ABORT = `process.on('exit', () => {
  const arrays = (length) => Array.from({ length }, () => new Uint8Array(64))
  const [many, other] = [arrays(1_500_000), Buffer.alloc(100)]
  function compareAll(all, first) {
    let sum = first ? first() : 0
    for (let index = 0; index < all.length; index += 1) sum += Buffer.compare(all[index], other)
    return sum
  }
  function optimize() {
    const first = new Function('return 0');
    %PrepareFunctionForOptimization(compareAll)
    for (const each of [first, null, first]) compareAll(arrays(50), each);
    %OptimizeFunctionOnNextCall(compareAll)
    compareAll(arrays(2), first)
  }
  optimize()
  console.log('sum', compareAll(many, null))
})`

async function expectNoAbort(...args: readonly string[]): Promise<void> {
  const preload = `--import=data:text/javascript,${encodeURIComponent(PROVOKE_ABORT)}`
  const command = [process.execPath, '--allow-natives-syntax', preload, ...args]
  const { status, stdout, stderr } = await runCommand(command, { cwd: projectRoot() })
  expect(status, stderr.slice(0, 200)).toBe(0)
  expect(stdout).toContain('sum -1500000')
}

// The suite `newest` repeats these tests on the newest Node.js, because the program does not abort Node.js 20, 22 or 24.
it.each([
  ['server', SERVER],
  ['client', CLIENT],
])('the %s survives a deoptimization during Buffer.compare', (_, script) => expectNoAbort(script, '--version'))

it.each([
  ['startCluster', 'local', 'await (await startCluster({ nodes: 1 })).close()'],
  ['openLocal', 'local', 'await (await openLocal()).close()'],
  ['startServer', 'server', 'await (await startServer({ myIp: address, nodeIps: [address], memory: true })).stop()'],
  // No database listens at the address. The engine is prepared before it connects.
  ['connectPostgres', 'postgres', "await rejects(connectPostgres('postgres://' + address, { timeoutMs: 100 }))"],
])('an application that calls %s needs no V8 flag', async (name, entry, statement) => {
  const [address] = await freeAddresses(1)
  const imports = `import { rejects } from 'node:assert'; import { ${name} } from 'decree/${entry}'`
  await expectNoAbort('--input-type=module', '--eval', `${imports}; const address = '${address}'; ${statement}`)
})
