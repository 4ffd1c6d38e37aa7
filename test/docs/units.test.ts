import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { runCommand } from '../support/commands.ts'
import { ROOT } from './blocks.ts'

/** systemd rates a unit from 0 to 10. It calls an exposure below 5 "OK", and one of 9 or more "UNSAFE". */
const EXPOSURE_MAX = 2.5

const UNITS = join(ROOT, 'docs/operating')

describe.each(['decree.service', 'decree-backup.service', 'decree-mirror.service'])('%s', (name) => {
  const file = join(UNITS, name)
  const unit = readFileSync(file, 'utf8')

  it('has a low exposure', async () => {
    const { stdout } = await runCommand(['systemd-analyze', 'security', '--offline=true', file])
    expect(Number(/Overall exposure level for \S+ ([\d.]+)/.exec(stdout)?.[1]), stdout).toBeLessThan(EXPOSURE_MAX)
  })

  it('stops before the network', () => {
    for (const setting of ['Wants', 'After']) expect(unit).toContain(`\n${setting}=network-online.target`)
  })

  it('leaves Node.js its compiler and the files in /proc', () => {
    expect(unit).not.toMatch(/^(MemoryDenyWriteExecute|ProcSubset)=/m)
    // Without this setting, a system call that a newer Node.js merely tries would kill the process.
    expect(unit).toMatch(/^SystemCallErrorNumber=/m)
  })
})

it('the backup can write to its directory, and can run the archive command while it stops', () => {
  const lines = readFileSync(join(UNITS, 'decree-backup.service'), 'utf8').split('\n')
  const directory = lines
    .find((line) => line.startsWith('ExecStart='))
    ?.split(' ')
    .at(-1)
  expect(lines).toEqual(expect.arrayContaining([`ReadWritePaths=${directory}`, 'KillMode=mixed']))
})
