import { fetchApi } from '../api/ask.ts'
import { useAction } from '../ui/action.ts'
import { Button } from '../ui/button.tsx'
import { ProblemMessage } from '../ui/message.tsx'
import { saveFile } from '../ui/save-file.ts'
import { Members } from './members.tsx'
import { Modules } from './modules.tsx'
import { Tokens } from './tokens.tsx'
import './page.css'

/** The administration page: members, stored programs, access tokens and backups. */
export function AdminPage() {
  return (
    <div class="stack admin">
      <h1 class="unseen">Administration</h1>
      <Members />
      <Modules />
      <Tokens />
      <Backup />
    </div>
  )
}

/** A panel for downloading a backup of all entries. */
function Backup() {
  const { isBusy, problem, act } = useAction()
  const name = `decree-${new Date().toISOString().slice(0, 10)}.gz`
  const download = async () => {
    const file = await (await fetchApi('v1/backup')).blob().catch((cause) => {
      throw new Error('The backup was interrupted, so no file was saved.', { cause })
    })
    saveFile(name, file, 'application/gzip')
  }
  return (
    <section class="panel">
      <div class="row head">
        <h2>Backup</h2>
        {/* A plain link could neither send the access token nor show an error. */}
        <Button disabled={isBusy} onClick={() => act(download)}>
          {isBusy ? 'Reading all entries' : 'Download a backup'}
        </Button>
      </div>
      {problem !== null && <ProblemMessage error={problem} />}
      <p class="note muted">
        A consistent snapshot of all entries in one file. Restore it in another cluster with{' '}
        <code>decree-client restore</code>.
      </p>
    </section>
  )
}
