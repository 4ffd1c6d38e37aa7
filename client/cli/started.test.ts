import { expect, test } from 'vitest'
import { executableCommand, type Invocation } from './started.ts'

test.each<[string, Invocation['env'], string, string]>([
  ['/opt/decree/dist/client/main.js', { npm_lifecycle_event: 'client' }, 'npm run client --', 'npm run server --'],
  ['/opt/decree/dist/client/main.js', {}, 'node dist/client/main.js', 'node dist/node/main.js'],
  ['/srv/dist/client/main.js', {}, 'node /srv/dist/client/main.js', 'node /srv/dist/node/main.js'],
  ['/app/node_modules/.bin/decree-client', { npm_command: 'exec' }, 'npx decree-client', 'npx decree-server'],
  ['/usr/local/bin/decree-client', {}, 'decree-client', 'decree-server'],
  ['/app/operate.js', { npm_command: 'exec' }, 'decree-client', 'decree-server'],
])('suggested commands match the invocation of %s with %o', (script, env, client, server) => {
  const started = { script, env, directory: '/opt/decree' }
  expect([executableCommand('client', started), executableCommand('server', started)]).toEqual([client, server])
})
