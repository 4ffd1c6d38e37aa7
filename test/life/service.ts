import { credentialsOf } from '../../client/access.ts'
import type { ClusterAccess } from '../../client/admin/fetch-status.ts'
import { DirectoryInUse } from '../../client/cli/scheduled-backup/lease.ts'
import { BackupWriter, type WriterOptions } from '../../client/cli/scheduled-backup/writer.ts'
import { DecreeError } from '../../client/errors.ts'
import { Failure } from '../sim/failure.ts'
import { Process } from './process.ts'
import { ADDRESSES, type World } from './world.ts'

export const ACCESS: ClusterAccess = { servers: ADDRESSES, credentials: credentialsOf({}) }

export type Settings = Pick<WriterOptions, 'everyMs' | 'keep' | 'maxAgeMs' | 'fileMs' | 'continuous'>

/** One process of `backup --every`. */
export class Service {
  readonly process: Process
  readonly #stop = new AbortController()
  /** Resolves with whether the writer has exited without an error. */
  readonly #exited: Promise<boolean>

  constructor(world: World, settings: Settings, clockAheadMs: number) {
    const process = new Process(`writer ${world.newPath('').split('-').at(-1)}`, world)
    this.process = process
    process.clockAheadMs = clockAheadMs
    const report: WriterOptions['report'] = (event) => {
      if (!(event instanceof DecreeError)) return world.log(`${process.name} saved ${event.file} at ${event.revision}`)
      world.log(`${process.name} reports: ${event.message}`)
      if (event.message === '' || event.code === 'internal')
        world.fail(new Failure('client', `the writer does not explain a failure: "${event.message}"`))
    }
    const warn = (warning: string) => world.log(`${process.name} warns: ${warning}`)
    const run = () =>
      new BackupWriter(async () => ACCESS, world.backups, { ...settings, report, warn }).run(this.#stop.signal)
    this.#exited = process
      .run(run)
      .then(
        () => true,
        (error: DecreeError) => {
          report(error)
          world.witnesses.add(error instanceof DirectoryInUse ? 'writer displaced' : 'stop failed')
          return false
        },
      )
      .finally(() => process.kill())
  }

  /** Returns whether the writer claims to have saved all changes. */
  async stop(): Promise<boolean> {
    if (this.process.isKilled) return false
    this.process.resume()
    this.process.after(0, () => this.#stop.abort())
    return this.#exited
  }
}
