import type { FastifyInstance } from 'fastify'
import { createApp } from '../../client/frontends/http/app.ts'
import type { ServingLog } from '../../proto/wire/frontend-options.ts'
import { runCommand } from '../support/commands.ts'
import type { Stage } from './stage.ts'

/** The HTTP address used in the documentation. */
const DOCUMENTED_ADDRESS = '127.0.0.1:8080'

const failing = (fields: object, message: string) => {
  throw new Error(message, { cause: fields })
}
const LOG: ServingLog = { info: failing, warn: failing, error: failing }

/** An HTTP API server for the documentation's examples. It stands in for a node started with `--http`. */
export class HttpStage {
  readonly #app: FastifyInstance
  readonly #url: string

  static async open({ cluster }: Stage): Promise<HttpStage> {
    const address = '127.0.0.1:0'
    const options = { address, servers: cluster.addresses, tls: null, origins: [], connectionsMax: 100, version: '' }
    const app = await createApp(options, LOG)
    return new HttpStage(app, await app.listen({ host: '127.0.0.1', port: 0 }))
  }

  private constructor(app: FastifyInstance, url: string) {
    this.#app = app
    this.#url = url
  }

  /** Runs the commands sequentially. Returns the responses, one per line. */
  async call(commands: readonly string[], cwd: string): Promise<string> {
    const responses: string[] = []
    for (const command of commands) {
      const line = command
        .replace('curl ', 'curl --silent --show-error ')
        .replace(`http://${DOCUMENTED_ADDRESS}`, this.#url)
      const { status, stdout, stderr } = await runCommand(['sh', '-c', line], { cwd })
      if (status !== 0) throw new Error(`${command}: exit status ${status}\n${stdout}${stderr}`)
      responses.push(stdout)
    }
    return responses.join('\n')
  }

  close(): Promise<void> {
    return this.#app.close()
  }
}
