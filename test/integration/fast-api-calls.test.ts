import { expect, it } from 'vitest'
import { CLIENT, runCommand, SERVER } from '../support/commands.ts'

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

// .ci/run repeats this test on the newest Node.js, because Node.js 20 does not have the bug.
it.each([
  ['server', SERVER],
  ['client', CLIENT],
])('the %s survives a deoptimization during Buffer.compare', async (_, script) => {
  const preload = `--import=data:text/javascript,${encodeURIComponent(PROVOKE_ABORT)}`
  const { status, stdout, stderr } = await runCommand([
    process.execPath,
    '--allow-natives-syntax',
    preload,
    script,
    '--version',
  ])
  expect(status, stderr.slice(0, 200)).toBe(0)
  expect(stdout).toContain('sum -1500000')
})
