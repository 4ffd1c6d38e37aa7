import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { machineLine } from '../test/harness/page.ts'
import { spreadOf } from '../test/harness/statistics.ts'
import { startDev } from '../test/support/dev.ts'
import { largeModule } from '../test/support/large-module.ts'

const SAVES = 7

/** Implements `npm run bench -- dev`, which measures the time from a save until the module is deployed. */
export async function benchDev(): Promise<string> {
  return [machineLine(), await measure(1), await measure(50)].join('\n')
}

/** Each save changes the signature and the body of the ten programs in one file. */
async function measure(areas: number): Promise<string> {
  const files = largeModule(areas)
  const directory = mkdtempSync(join(tmpdir(), 'decree-dev-'))
  const times: number[] = []
  try {
    mkdirSync(join(directory, 'large'))
    await using dev = await startDev(directory, ['large'])
    for (let save = 0; save <= SAVES; save += 1) {
      const beganMs = performance.now()
      for (const { name, text } of save === 0 ? files : files.slice(0, 1))
        writeFileSync(join(directory, 'large', name), text.replaceAll('remark', `remark${save}`))
      await dev.take(/large is deployed/)
      times.push(Math.round(performance.now() - beganMs))
    }
  } finally {
    rmSync(directory, { recursive: true })
  }
  const [first, ...saves] = times
  const lines = files.reduce((sum, { text }) => sum + text.split('\n').length - 1, 0)
  return `${lines} lines; from the start to the first deployment: ${first} ms
  from a save to its deployment: median ${spreadOf(saves)?.median} ms, max ${Math.max(...saves)} ms`
}
