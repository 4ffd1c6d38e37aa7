import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { parseSettings } from './index.ts'

function textOf(name: string): string {
  return readFileSync(new URL(`../../${name}`, import.meta.url), 'utf8')
}

it('the variables in Dockerfile and compose.yaml are valid settings for three nodes', () => {
  const compose = textOf('compose.yaml')
  const pairs = [
    ...textOf('Dockerfile').matchAll(/^.*\b(DECREE_\w+)=(\S+)/gm),
    ...compose.matchAll(/^ {2}(DECREE_\w+): (.*)$/gm),
  ]
  const shared = Object.fromEntries(pairs.map(([, name = '', value = '']) => [name, value]))
  const own = [...compose.matchAll(/DECREE_MY_IP: ([\w-]+)/g)].map(([, name = '']) => name)
  expect(own).toEqual(['node-1', 'node-2', 'node-3'])
  for (const name of own) {
    expect(parseSettings([], { ...shared, DECREE_MY_IP: name })).toMatchObject({
      address: `${name}:50051`,
      addresses: own.map((each) => `${each}:50051`),
      listen: '0.0.0.0:50051',
      http: { address: '0.0.0.0:8080' },
      metrics: '127.0.0.1:9464',
      dataDirectory: '/var/lib/decree',
      warnings: [],
    })
  }
})
