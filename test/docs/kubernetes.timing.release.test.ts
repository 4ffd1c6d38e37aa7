import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Deployment, StatefulSet } from 'kubernetes-types/apps/v1.js'
import type { Container } from 'kubernetes-types/core/v1.js'
import ts from 'typescript'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { administer } from '../../client/admin.ts'
import { FakeDns, randomHosts } from '../../proto/testing/names.ts'
import { Processes } from '../support/cluster.ts'
import { CLIENT, runCommand, SERVER } from '../support/commands.ts'
import { connect } from '../support/patience.ts'
import { waitFor } from '../support/wait.ts'
import { ROOT, readPage } from './blocks.ts'
import { commandsOf, withCompiledScripts } from './shell.ts'
import { compilerOptions, formatDiagnostics } from './snippets.ts'

const resourcesIn = (name: string) =>
  parseAllDocuments(readFileSync(join(ROOT, 'docs/operating/kubernetes', name), 'utf8')).map(
    (document) => document.toJS() as { readonly apiVersion: string; readonly kind: string },
  )
const resources = resourcesIn('decree.yaml')
const backupResources = resourcesIn('backup.yaml')

/**
 * Validates each manifest by compiling it as an object literal against types generated from the published Kubernetes
 * schemas. This also catches unknown fields, because TypeScript rejects them in literals.
 */
describe('the manifests', () => {
  let directory: string

  beforeAll(() => {
    directory = mkdtempSync(join(ROOT, 'node_modules', '.manifests-'))
  })

  afterAll(() => rmSync(directory, { recursive: true }))

  function schemaErrorsOf(manifests: readonly { readonly apiVersion: string; readonly kind: string }[]) {
    const files = manifests.map((manifest, n) => {
      const types = `kubernetes-types/${manifest.apiVersion === 'v1' ? 'core/v1' : manifest.apiVersion}.js`
      const file = join(directory, `${n}.ts`)
      // Omit null fields. In a manifest, null is not a value but a request to remove the field from the existing
      // object.
      const fields = JSON.stringify(manifest, (_, value) => value ?? undefined)
      writeFileSync(
        file,
        `import type { ${manifest.kind} } from '${types}'\nexport const made: ${manifest.kind} = ${fields}\n`,
      )
      return file
    })
    return formatDiagnostics(
      ts.getPreEmitDiagnostics(ts.createProgram(files, compilerOptions({ noEmit: true, rootDir: undefined }))),
    )
  }

  it('conform to the Kubernetes schemas', () => {
    expect(resources.map(({ kind }) => kind)).toEqual(['Service', 'PodDisruptionBudget', 'StatefulSet'])
    expect(backupResources.map(({ kind }) => kind)).toEqual(['PersistentVolumeClaim', 'Service', 'Deployment'])
    expect(schemaErrorsOf([...resources, ...backupResources])).toEqual([])
    const [service] = resources as [{ readonly apiVersion: string; readonly kind: string; readonly spec: object }]
    const misspelled = { ...service, spec: { ...service.spec, publishNotReadyAdresses: true } }
    expect(schemaErrorsOf([misspelled])).toEqual([expect.stringContaining('publishNotReadyAdresses')])
  })
})

const set = resources.find(({ kind }) => kind === 'StatefulSet') as StatefulSet
const pod = set.spec?.template.spec
const [container] = pod?.containers ?? []
/** The time that a pod gets to shut down before Kubernetes kills it. */
const GRACE_MS = (pod?.terminationGracePeriodSeconds ?? 30) * 1_000

it('the manifests keep the variables of services out of the pods', () => {
  const backup = backupResources.find(({ kind }) => kind === 'Deployment') as Deployment
  expect([pod?.enableServiceLinks, backup.spec?.template.spec?.enableServiceLinks]).toEqual([false, false])
})

describe('the manifests keep a majority running:', () => {
  it('pods are replaced only by eviction, one at a time', () => {
    expect(set.spec?.updateStrategy).toEqual({ type: 'OnDelete', rollingUpdate: null })
    expect(resources).toContainEqual(
      expect.objectContaining({
        kind: 'PodDisruptionBudget',
        spec: { maxUnavailable: 1, selector: set.spec?.selector },
      }),
    )
  })

  it('no two pods share a machine, however few machines there are', () => {
    expect(pod?.affinity?.podAntiAffinity?.requiredDuringSchedulingIgnoredDuringExecution).toEqual([
      { topologyKey: 'kubernetes.io/hostname', labelSelector: set.spec?.selector },
    ])
  })
})

/**
 * Simulates each pod with a local process, using the environment variables from the manifest. A pod's host name
 * resolves once the pod has started.
 */
class Pods extends Processes {
  readonly #names = new FakeDns()
  readonly #forget = this.#names.install()
  readonly #hosts = new Map<string, string>()

  start(name: string, host: string): void {
    const address = `${name}.decree.default.svc`
    this.#names.set(address, host)
    this.#hosts.set(name, host)
    const data = `DECREE_DATA_DIR=${this.dataDirectory(name)}`
    this.run(name, [...this.#names.prefix, ...this.#variablesOf(container, name, host), data, process.execPath, SERVER])
  }

  startBackup(): void {
    const deployment = backupResources.find(({ kind }) => kind === 'Deployment') as Deployment
    const [backup] = deployment.spec?.template.spec?.containers ?? []
    const args = (backup?.args ?? []).map((arg) => arg.replace(/\/secrets|(?=\/backups)/, this.directory))
    this.run('backup', [...this.#names.prefix, ...this.#variablesOf(backup), process.execPath, CLIENT, ...args])
  }

  #variablesOf(container: Container | undefined, name = '', host = ''): readonly string[] {
    const known: Record<string, string> = {}
    for (const variable of container?.env ?? []) {
      const field = variable.valueFrom?.fieldRef?.fieldPath
      const value = { 'metadata.name': name, 'metadata.namespace': 'default' }[field ?? ''] ?? variable.value ?? ''
      known[variable.name] = value.replace(/\$\((\w+)\)/g, (_, other: string) => known[other] ?? '')
    }
    // All pods share this machine, so give each its own listen address and point the TLS paths to the test directory.
    return Object.entries(known).map(([variable, value]) =>
      `${variable}=${value}`.replace('0.0.0.0', host).replace('=/tls/', `=${this.directory}/`),
    )
  }

  async isReady(name: string): Promise<boolean> {
    const { path = '' } = container?.readinessProbe?.httpGet ?? {}
    return (await fetch(`http://${this.#hosts.get(name)}:9464${path}`)).status === 200
  }

  override async stop(): Promise<void> {
    await super.stop()
    this.#forget()
    this.#names.close()
  }
}

it('the pods form a cluster, survive an address change, scale up, recover from a lost volume, and are backed up', {
  timeout: 180_000,
}, async () => {
  const pods = new Pods(['decree-0', 'decree-1', 'decree-2', 'decree-3', 'backup'])
  const [first = '', moved = '', ...hosts] = randomHosts(5)
  const ready = (name: string) => waitFor(`${name} to be ready`, () => pods.isReady(name))
  try {
    const [commands = []] = readPage('docs/operating/kubernetes.md').blocks.flatMap((block) =>
      block.language === 'sh' ? [commandsOf(block)] : [],
    )
    // Add a fourth host name to the certificate, because the test starts a fourth node later.
    const more = ',decree-3.decree.default.svc'
    for (const command of [...commands, 'npm run client -- cert client shop']) {
      const line = withCompiledScripts(command.replace(/(--name \S+)/, `$1${more}`))
      expect(await runCommand(['sh', '-c', line], { cwd: pods.directory })).toMatchObject({ status: 0 })
    }
    const file = (name: string) => join(pods.directory, name)
    for (const [made, mounted] of [
      ['ca.pem', 'ca.crt'],
      ['decree-0.decree.default.svc.pem', 'tls.crt'],
      ['decree-0.decree.default.svc-key.pem', 'tls.key'],
    ] as const) {
      renameSync(file(made), file(mounted))
    }
    pods.start('decree-0', first)
    pods.start('decree-1', hosts[0] ?? '')
    pods.start('decree-2', hosts[1] ?? '')
    for (const name of ['decree-0', 'decree-1', 'decree-2']) await ready(name)
    const access = {
      servers: ['decree-0.decree.default.svc', 'decree-1.decree.default.svc'],
      tls: { ca: file('ca.crt'), cert: file('shop.pem'), key: file('shop-key.pem') },
    }
    const db = await connect({ ...access })
    await db.put('a', 'A')

    const began = performance.now()
    expect(await pods.kill('decree-0', 'SIGTERM')).toBe(0)
    expect(performance.now() - began).toBeLessThan(GRACE_MS)
    pods.start('decree-0', moved)
    await ready('decree-0')

    pods.start('decree-3', hosts[2] ?? '')
    await ready('decree-3')

    await pods.kill('decree-1')
    rmSync(pods.dataDirectory('decree-1'), { recursive: true })
    pods.start('decree-1', hosts[0] ?? '')
    await ready('decree-1')
    expect(await db.get('a')).toBe('A')
    await db.close()

    writeFileSync(file('token'), (await administer(access).tokens.add({ name: 'backup', admin: true })).secret)
    mkdirSync(file('backups'))
    pods.startBackup()
    const read = [process.execPath, CLIENT, 'get', 'a', '--from', file('backups')]
    await waitFor('the backup', async () => (await runCommand(read)).stdout === 'A')
    expect(pods.strays).toEqual([])
  } finally {
    await pods.stop()
  }
})
