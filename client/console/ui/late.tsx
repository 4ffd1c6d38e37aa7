import type { ComponentChildren, FunctionComponent } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { ProblemMessage } from './message.tsx'

/** Returns a component whose code is loaded on first render. `waiting` is shown in the meantime. */
export function lazy<Props extends object>(
  load: () => Promise<FunctionComponent<Props>>,
  waiting: ComponentChildren = <h1 class="unseen">Loading</h1>,
): FunctionComponent<Props> {
  let Loaded: FunctionComponent<Props> | undefined
  return function Late(props) {
    // Start loading immediately. With `useEffect`, loading would not start until the whole console had rendered.
    const [loading] = useState(load)
    const [problem, setProblem] = useState<unknown>(null)
    const [, setReady] = useState(false)
    useEffect(() => {
      loading.then((loaded) => {
        Loaded = loaded
        setReady(true)
      }, setProblem)
    }, [])
    if (Loaded !== undefined) return <Loaded {...props} />
    return problem === null ? waiting : <ProblemMessage error={problem} onRetry={() => location.reload()} />
  }
}
