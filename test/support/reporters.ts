import { appendFileSync } from 'node:fs'
import type { Reporter, SerializedError, TestModule } from 'vitest/node'

const SLOWEST_COUNT = 20

/**
 * Prints the slowest test files, in descending order of duration. Durations include hooks, but exclude imports, which
 * are shared between files. On Linux, the CPU time includes the child processes.
 */
export const slowestFiles: Reporter = {
  onTestRunEnd(modules: readonly TestModule[]) {
    if (modules.length < 2) return
    const files = modules.map((module) => ({
      name: module.relativeModuleId,
      seconds: module.diagnostic().duration / 1_000,
      cpu: module.meta().cpuSeconds?.toFixed(1) ?? '?',
    }))
    const total = files.reduce((sum, { seconds }) => sum + seconds, 0)
    process.stdout.write(`The slowest of ${files.length} files, which took ${total.toFixed(0)} s in total:\n`)
    for (const { name, seconds, cpu } of files.sort((a, b) => b.seconds - a.seconds).slice(0, SLOWEST_COUNT)) {
      process.stdout.write(`${seconds.toFixed(1).padStart(7)} s ${cpu.padStart(6)} s of CPU  ${name}\n`)
    }
  },
}

/** A skipped or unfinished test fails the run, unless a filter for test names was given. */
export const noSkips: Reporter = {
  onTestRunEnd(modules: readonly TestModule[]) {
    const isFiltered = process.argv.some((argument) => /^(-t|--testNamePattern)/.test(argument))
    if (isFiltered) return
    const skipped = modules.flatMap((module) => [...module.children.allTests('skipped')])
    if (skipped.length === 0) return
    for (const test of skipped) process.stderr.write(`skipped: ${test.module.relativeModuleId} > ${test.fullName}\n`)
    process.stderr.write(`${skipped.length} tests were skipped; every test must run.\n`)
    process.exitCode = 1
  },
}

/** Appends each failure to the file `FAILED_TESTS` as soon as its test file ends. `.ci/run` prints that file last. */
export const failureList: Reporter = {
  onTestModuleEnd(module: TestModule) {
    const file = module.relativeModuleId
    listFailures(file, module.errors())
    for (const suite of module.children.allSuites()) listFailures(`${file} > ${suite.fullName}`, suite.errors())
    for (const test of module.children.allTests('failed'))
      listFailures(`${file} > ${test.fullName}`, test.result().errors)
  },
  onTestRunEnd: (_modules, unhandled) => listFailures('unhandled error', unhandled),
}

function listFailures(name: string, errors: readonly SerializedError[] = []): void {
  const list = process.env.FAILED_TESTS
  if (list === undefined) return
  for (const { message, stack } of errors) {
    const place = /[\w.-]+\.test\.ts:\d+/.exec(stack ?? '')?.[0] ?? 'unknown line'
    appendFileSync(list, `${name}\n  ${place}: ${String(message).slice(0, 500)}\n`)
  }
}
