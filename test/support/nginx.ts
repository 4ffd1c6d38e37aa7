import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { killAndWait, stopOnError } from './commands.ts'
import { waitFor } from './wait.ts'

/** Starts the installed nginx at `address`, as a proxy for `target` with default settings. */
export async function startNginx(address: string, target: string): Promise<AsyncDisposable> {
  const directory = mkdtempSync(join(tmpdir(), 'decree-nginx-'))
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${kind};`)
  writeFileSync(
    join(directory, 'nginx.conf'),
    `daemon off; master_process off; pid pid; error_log stderr crit; events {}
    http { access_log off; ${paths.join(' ')} server { listen ${address}; location / { proxy_pass http://${target}; } } }`,
  )
  const env = { PATH: `${process.env.PATH}:/usr/sbin` }
  const child = spawn('nginx', ['-e', 'stderr', '-p', directory, '-c', 'nginx.conf'], { env, stdio: 'inherit' })
  const stop = () => killAndWait(child).finally(() => rmSync(directory, { recursive: true }))
  await stopOnError({ stop }, async () => {
    await once(child, 'spawn')
    await waitFor('nginx to listen', () => existsSync(join(directory, 'pid')))
  })
  return { [Symbol.asyncDispose]: stop }
}
