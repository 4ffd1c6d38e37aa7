import { useEffect, useState } from 'preact/hooks'
import { selectModule, unknownFunctionIn } from '../../../lang/tools/selected-module.ts'
import type { ModuleSummary } from '../../admin/modules/modules.ts'
import { fetchApi } from '../api/ask.ts'
import { token } from '../api/token.ts'
import { useAction } from '../ui/action.ts'
import { ProblemMessage } from '../ui/message.tsx'
import { examined } from './draft.ts'
import { selectedModule } from './run.ts'

const get = async (path: string) => (await fetchApi(path)).json()

const STORAGE_KEY = 'decree-module'

export type ListedModule = Pick<ModuleSummary, 'name' | 'programs'>

/** Returns the deployed modules, or none if the token may not read them. */
export function useModules(): readonly ListedModule[] {
  const [modules, setModules] = useState<readonly ListedModule[]>([])
  useEffect(() => {
    get('v1/modules').then(
      (listed) => setModules(listed.modules),
      () => setModules([]),
    )
  }, [token.value])
  return modules
}

/** Selects the deployed module whose declarations the draft can use. */
export function ModuleChoice({ names }: { readonly names: readonly string[] }) {
  const [wanted, setWanted] = useState(sessionStorage.getItem(STORAGE_KEY) ?? '')
  const chosen = names.includes(wanted) ? wanted : ''
  const setChosen = (name: string) => {
    sessionStorage.setItem(STORAGE_KEY, name)
    setWanted(name)
  }
  const { problem, act } = useAction()
  useEffect(() => {
    let isCurrent = true
    selectedModule.value = undefined
    act(async () => {
      const found = chosen && (await get(`v1/modules/${chosen}`))
      if (found && isCurrent) selectedModule.value = selectModule(found.source)
    })
    return () => {
      isCurrent = false
    }
  }, [chosen, token.value])
  if (names.length === 0) return null
  const { mistake, text } = examined.value
  const unknown = chosen === '' && mistake ? unknownFunctionIn(mistake.message, text) : undefined
  return (
    <>
      <select aria-label="Module" value={chosen} onChange={({ currentTarget }) => setChosen(currentTarget.value)}>
        <option value="">No module</option>
        {names.map((name) => (
          <option key={name}>{name}</option>
        ))}
      </select>
      {unknown && <span class="hint">If a module declares {unknown.name}, select it here.</span>}
      {problem !== null && <ProblemMessage error={problem} />}
    </>
  )
}
