import { useState } from 'preact/hooks'
import { Button } from '../ui/button.tsx'
import type { Example } from './examples.ts'
import type { ListedModule } from './module-choice.tsx'
import type { ParameterInputs } from './parameters.ts'
import { PROGRAMS_MAX, searchHistory } from './past.ts'
import { programHistory, saveHistory } from './run.ts'

/** The programs in docs/recipes.md. The build extracts them; see vite.config.ts. */
declare const RECIPES: readonly Example[]
const EXAMPLES = RECIPES
const TOPICS = [...new Set(EXAMPLES.map(({ topic }) => topic))]

interface StartingPointsProps {
  readonly onOpen: (program: string, entered?: ParameterInputs) => void
}

/** Lists starting points: deployed programs, those previously run in this browser, and the recipes from the documentation. */
export function StartingPoints({
  modules,
  onOpen,
}: StartingPointsProps & { readonly modules: readonly ListedModule[] }) {
  return (
    <aside class="stack" aria-label="Examples and history">
      <h2 class="unseen">Starting points</h2>
      {modules.map(({ name: module, programs }) => (
        <details key={module} class="panel" open={modules.length === 1}>
          <summary>Module {module}</summary>
          <ul class="programs scrolling">
            {programs.map(({ name }) => (
              <li key={name}>
                <button type="button" class="code" onClick={() => onOpen(`call ${module}.${name}`)}>
                  {name}
                </button>
              </li>
            ))}
          </ul>
        </details>
      ))}
      <History onOpen={onOpen} />
      <details class="panel" open>
        <summary>Examples</summary>
        <div class="examples">
          {TOPICS.map((topic) => (
            <section key={topic} aria-label={topic}>
              <h3 class="hint">{topic}</h3>
              <ul class="programs">
                {EXAMPLES.filter((example) => example.topic === topic).map(({ name, program, entered }) => (
                  <li key={name}>
                    <button type="button" onClick={() => onOpen(program, entered)}>
                      {name}
                    </button>
                  </li>
                ))}
              </ul>
            </section>
          ))}
        </div>
      </details>
    </aside>
  )
}

function History({ onOpen }: StartingPointsProps) {
  const [search, setSearch] = useState('')
  const [cleared, setCleared] = useState<readonly string[]>([])
  const all = programHistory.value
  const shown = searchHistory(all, search)
  return (
    <details class="panel" open={all.length > 0}>
      <summary>History</summary>
      {all.length > 0 && (
        <input
          type="search"
          aria-label="Search the history"
          placeholder="Search"
          value={search}
          onInput={({ currentTarget: { value } }) => setSearch(value)}
        />
      )}
      {shown.length > 0 && (
        <ul class="programs scrolling">
          {shown.map((program) => (
            <li key={program}>
              <button type="button" class="code" onClick={() => onOpen(program)}>
                {program.slice(0, 300)}
              </button>
            </li>
          ))}
        </ul>
      )}
      {all.length > 0 && shown.length === 0 && <p>No program matches the search.</p>}
      <p class="muted">
        This browser keeps the last {PROGRAMS_MAX} programs that you run or replace, without the values of their
        parameters. Pass secrets as parameters.
      </p>
      {all.length > 0 && (
        <Button
          onClick={() => {
            setCleared(all)
            saveHistory([])
          }}
        >
          Clear the history
        </Button>
      )}
      {all.length === 0 && cleared.length > 0 && (
        <Button onClick={() => saveHistory(cleared)}>Restore the history</Button>
      )}
    </details>
  )
}
