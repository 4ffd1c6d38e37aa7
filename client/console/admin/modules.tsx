import { useEffect, useState } from 'preact/hooks'
import { REPEATED_HEADER } from '../../../lang/module/files.ts'
import { filesIn } from '../../../lang/source.ts'
import type { DeployedModule, ModuleSummary } from '../../admin/modules/modules.ts'
import { fetchApi } from '../api/ask.ts'
import { token } from '../api/token.ts'
import { useAction } from '../ui/action.ts'
import { ProblemMessage } from '../ui/message.tsx'
import { Table } from '../ui/table.tsx'

/** The JSON form of a module, in which the deployment time is an ISO 8601 string. */
type Json<Module> = Omit<Module, 'deployed'> & { readonly deployed: string }

const COLUMNS = [['Program', 'rest'], ['Access']] as const

/** Lists the stored modules. */
export function Modules() {
  const [modules, setModules] = useState<readonly Json<ModuleSummary>[] | null>(null)
  const { problem, act } = useAction()
  const load = () =>
    act(async () => {
      setModules(null)
      setModules((await (await fetchApi('v1/modules')).json()).modules)
    })
  useEffect(() => void load(), [token.value])
  return (
    <section class="panel">
      <div class="row head">
        <h2>Stored programs</h2>
      </div>
      {problem !== null && <ProblemMessage error={problem} onRetry={load} />}
      {modules?.length === 0 && (
        <p class="note muted">
          No modules are deployed. Deploy one with <code>decree-client deploy</code>.
        </p>
      )}
      {modules?.map((summary) => (
        <Module key={summary.name} summary={summary} />
      ))}
    </section>
  )
}

/** An expandable list item for a module. The signatures and the source are loaded each time the user expands it. */
function Module({ summary }: { readonly summary: Json<ModuleSummary> }) {
  const [module, setModule] = useState<Json<DeployedModule> | null>(null)
  const { problem, act } = useAction()
  const { name, programs } = module ?? summary
  const load = () => act(async () => setModule(await (await fetchApi(`v1/modules/${name}`)).json()))
  return (
    <details onToggle={({ currentTarget }) => currentTarget.open && load()}>
      <summary>
        <strong>{name}</strong> <span class="muted">{programs.map((program) => program.name).join(', ')}</span>
      </summary>
      {problem !== null && <ProblemMessage error={problem} onRetry={load} />}
      {module !== null && <ModuleDetails {...module} />}
    </details>
  )
}

function ModuleDetails({ name, hash, deployed, programs, source }: Json<DeployedModule>) {
  return (
    <>
      <Table caption={`Programs of ${name}`} columns={COLUMNS}>
        {programs.map(({ signature, doc, canWrite }) => (
          <tr key={signature}>
            <td class="rest">
              <code>{`${name}.${signature}`}</code>
              <div class="muted">{doc}</div>
            </td>
            <td>{canWrite ? 'writes' : 'only reads'}</td>
          </tr>
        ))}
      </Table>
      {/* Errors refer to these line numbers. */}
      {filesIn(source).map(({ name: file, start, end }) => (
        <div key={file}>
          {file !== undefined && <h3 class="note">{file}</h3>}
          <ol class="code" aria-label={`Source of ${file ?? name}`}>
            {source
              .slice(start, end)
              .replace(`${REPEATED_HEADER}${' '.repeat(name.length + 2)}`, `module ${name};`)
              .trimEnd()
              .split(/\r\n?|\n/)
              .map((line, index) => (
                <li key={index}>{line}</li>
              ))}
          </ol>
        </div>
      ))}
      <p class="note muted">
        Deployed {deployed.slice(0, 16).replace('T', ' ')} UTC, with the hash <code>{hash}</code>
      </p>
    </>
  )
}
