import { expect, test } from 'vitest'
import { VERSION } from '../../node/shared/version.ts'
import { runClient } from '../testing/run-client.ts'

async function helpText(...args: readonly string[]): Promise<string> {
  const result = await runClient(args).catch((thrown) => thrown)
  expect(result).toMatchObject({ name: 'UsageError', status: 0 })
  return result.message
}

async function completions(...words: readonly string[]): Promise<readonly string[]> {
  return (await runClient(['__complete', ...words])).stdout.match(/^\S+/gm) ?? []
}

test('--version prints the version', async () => {
  expect(await helpText('--version')).toBe(VERSION)
})

test("every command's help has an example that uses only existing options", async () => {
  const paths = (await completions('')).map((name) => [name])
  for (const path of paths) {
    const help = await helpText('help', ...path)
    expect(help).toBe(await helpText(...path, '--help'))
    const [reference = '', examples = ''] = help.split('\nExamples:\n')
    expect(examples).toContain(`decree-client ${path.join(' ')}`)
    if (help.includes('\nCommands:')) paths.push(...(await completions(...path, '')).map((name) => [...path, name]))
    else for (const option of examples.match(/--[\w-]+/g) ?? []) expect(reference).toContain(`  ${option} `)
  }
  expect(paths).toContainEqual(['member', 'add'])
})

test('help shows the connection options for commands that connect', async () => {
  expect(await helpText('help', 'member', 'add')).toMatch(/--server-ip.*--ca.*--token-file/s)
  expect(await helpText('help', 'format')).not.toContain('--server-ip')
  await expect(runClient(['help', 'member', 'remvoe'])).rejects.toThrow('did you mean remove?')
})

test.each([
  ['sta', ['status']],
  ['help member re', ['remove', 'replace']],
  ['--token-file get member a', ['add']],
  ['put k --t', ['--type', '--ttl', '--timeout', '--token-file']],
  ['put k --type ', ['json', 'string', 'bytes']],
  ['import --key', ['--key']],
  ['completion z', ['zsh']],
  ['status --ca ', [':files']],
  ['check a b', [':files']],
  ['restore file ', []],
  ['deploy --server-ip 127.0.0.1 : 1 ba', [':files']],
  ['deploy --server-ip = [ :: 1] : 1,b : 2 ', [':files']],
  ['deploy --server-ip :: 1 ', [':files']],
  ['copy postgres : //ann @ db : 5432/app ', [':files']],
  ['put user : --type = s', ['string']],
  ['get ', []],
])('%j completes to %j', async (line, expected) => {
  expect(await completions(...line.split(' '))).toEqual(expected)
})
