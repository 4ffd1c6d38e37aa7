import { existsSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, it } from 'vitest'
import { type ProcessCluster, withCluster } from '../support/cluster.ts'
import { projectRoot } from '../support/commands.ts'
import { statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

/**
 * Writes a server script that dies in one of lmdb's methods for as long as the node uses its current data file. This
 * imitates damage that no check finds.
 */
function crashingServer(cluster: ProcessCluster, address: string, method: string): string {
  const file = join(cluster.dataDirectory(address), 'data.mdb')
  const urlOf = (path: string) => JSON.stringify(pathToFileURL(join(projectRoot(), path)))
  const moduleOf = (source: string) => JSON.stringify(`data:text/javascript,${encodeURIComponent(source)}`)
  const lmdb = moduleOf(`
    import { statSync } from 'node:fs'
    import * as lmdb from ${urlOf('node_modules/lmdb/node-index.js')}
    export function open(options) {
      const root = lmdb.open(options)
      if (statSync(options.path + '/data.mdb').ino === ${statSync(file).ino})
        Object.getPrototypeOf(root).${method} = () => process.kill(process.pid, 'SIGKILL')
      return root
    }`)
  const hooks = moduleOf(`export const resolve = (name, context, next) => next(name === 'lmdb' ? ${lmdb} : name)`)
  const script = `${cluster.dataDirectory(address)}.mjs`
  writeFileSync(script, `(await import('node:module')).register(${hooks}); await import(${urlOf('dist/node/main.js')})`)
  return script
}

it.each([
  { call: 'a commit', method: 'batch' },
  { call: 'a read', method: 'getBinaryFast' },
])('a node that keeps dying in $call rewrites its data file, and keeps its data and its id', ({ method }) =>
  withCluster(
    [],
    async (cluster, db) => {
      const [address = ''] = cluster.addresses
      await db.put('in the file', 1)
      const { id } = await statusOf(address)
      await db.put('in the log', 2)
      await cluster.kill(address)
      const server = crashingServer(cluster, address, method)
      // Asking for the hash forces a checkpoint.
      const status = await waitFor(
        'a run that survives a checkpoint',
        () => {
          if (cluster.pid(address) === undefined) cluster.start(address, { server, options: ['--join'] })
          return statusOf(address)
        },
        50_000,
      )
      expect(cluster.strays).toHaveLength(3)
      expect(cluster.output(address)).toContain('was in use when each of the last 3 runs died')
      expect([status.id, await db.get('in the file'), await db.get('in the log')]).toEqual([id, 1, 2])
      expect(existsSync(join(cluster.dataDirectory(address), 'damaged'))).toBe(false)
    },
    1,
  ),
)
