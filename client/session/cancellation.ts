/** The abort callbacks registered for each signal. A signal is often shared by many calls. */
const callbacksBySignal = new WeakMap<AbortSignal, Set<() => void>>()

/**
 * Registers `cancel` to be called when the signal fires. Returns a function that undoes the registration. All callbacks
 * for a signal share one listener, because Node.js warns of a leak if a signal has more than ten listeners.
 */
export function onAbort(signal: AbortSignal, cancel: () => void): () => void {
  const all = callbacksBySignal.get(signal) ?? listen(signal)
  // The same function may be registered twice. Wrap it, so that each registration gets its own entry in the set.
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
