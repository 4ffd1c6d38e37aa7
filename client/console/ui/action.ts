import { useState } from 'preact/hooks'

/** An asynchronous user action that can fail. */
export interface Action {
  readonly isBusy: boolean
  /** The error if the action failed, otherwise null. */
  readonly problem: unknown
  readonly act: (work: () => Promise<void>) => Promise<void>
  /** Forgets the error. */
  readonly dismiss: () => void
}

export function useAction(): Action {
  const [isBusy, setBusy] = useState(false)
  const [problem, setProblem] = useState<unknown>(null)
  const act = async (work: () => Promise<void>) => {
    setBusy(true)
    setProblem(null)
    try {
      await work()
    } catch (error) {
      setProblem(error)
    } finally {
      setBusy(false)
    }
  }
  return { isBusy, problem, act, dismiss: () => setProblem(null) }
}

/** Returns a submit handler that calls `act` instead of letting the browser load another page. */
export function onSubmitted(act: () => void): (event: Event) => void {
  return (event) => {
    event.preventDefault()
    act()
  }
}
