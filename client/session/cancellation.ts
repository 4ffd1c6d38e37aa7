/** The abort callbacks registered for each signal. A signal is often shared by many calls. */
const callbacksBySignal = new WeakMap<AbortSignal, Set<() => void>>()

/**
 * Calls `cancel` once when the signal fires, and returns a function that unregisters it. Each signal gets a single
 * listener, because Node warns of a leak when there are more than ten.
 */
export function onAbort(signal: AbortSignal, cancel: () => void): () => void {
  const all = callbacksBySignal.get(signal) ?? listen(signal)
  // The wrapper makes each entry unique, because the same function may be passed twice.
  const entry = () => cancel()
  all.add(entry)
  return () => all.delete(entry)
}

function listen(signal: AbortSignal): Set<() => void> {
  const all = new Set<() => void>()
  callbacksBySignal.set(signal, all)
  signal.addEventListener(
    'abort',
    () => {
      const fired = [...all]
      all.clear()
      for (const cancel of fired) cancel()
    },
    { once: true },
  )
  return all
}
