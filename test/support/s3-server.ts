import { type ChildProcess, spawn } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { hostOf } from '../../proto/transport/address.ts'
import { killAndWait } from './commands.ts'
import { findOrInstall } from './conda.ts'

/** SeaweedFS, serving the S3 API on a loopback address. It accepts the access key `KEY` with the secret `SECRET`. */
export class S3Server {
  readonly url: string
  readonly #command: readonly string[]
  #process: ChildProcess | null = null

  /** Starts a server with its data in the new `directory`. Installs SeaweedFS if necessary. Does not wait for the server. */
  static async start(directory: string): Promise<S3Server> {
    const program = join(await findOrInstall(['weed'], 'SEAWEEDFS_BIN', 'seaweedfs=4.18'), 'weed')
    const [address = ''] = await freeAddresses(1)
    const server = new S3Server(program, hostOf(address), directory)
    server.start()
    return server
  }

  private constructor(program: string, host: string, directory: string) {
    mkdirSync(directory)
    const credentials = [{ accessKey: 'KEY', secretKey: 'SECRET' }]
    const identities = [{ name: 'backup', credentials, actions: ['Admin', 'Read', 'List', 'Write'] }]
    writeFileSync(join(directory, 's3.json'), JSON.stringify({ identities }))
    this.url = `http://${host}:8333`
    this.#command = [
      ...[program, 'server', '-s3', `-ip=${host}`, `-dir=${directory}`, `-s3.config=${join(directory, 's3.json')}`],
      ...[`-filer.localSocket=${join(directory, 'filer.sock')}`, `-s3.localSocket=${join(directory, 's3.sock')}`],
      ...['-master.telemetry=false', '-master.volumeSizeLimitMB=64', '-volume.max=32', '-s3.port.iceberg=0'],
    ]
  }

  start(): void {
    const [program = '', ...args] = this.#command
    this.#process = spawn(program, args, { stdio: 'ignore' })
  }

  kill(): Promise<void> {
    return killAndWait(this.#process)
  }
}
