import { withCallerStack } from '../caller-stack.ts'
import { DecreeError } from '../errors.ts'
import type { CallOptions } from '../session/call.ts'

/** Calls `act` with the caller's abort signal. If the signal interrupts `act`, rejects with the code `cancelled`. */
export async function cancellable<T>(
  options: CallOptions | undefined = {},
  act: (signal: AbortSignal | undefined) => Promise<T>,
): Promise<T> {
  const { signal } = options
  const cancelled = (outcome: 'none' | 'unknown') =>
    new DecreeError('cancelled', 'the call was cancelled', { outcome, cause: signal?.reason })
  if (signal?.aborted) throw cancelled('none')
  try {
    return await withCallerStack(act(signal))
  } catch (error) {
    if (signal?.aborted && !(error instanceof DecreeError && error.code === 'cancelled')) {
      // If `act` threw a DecreeError, the signal interrupted a request in flight, which may have taken effect.
      throw cancelled(error instanceof DecreeError ? 'unknown' : 'none')
    }
    throw error
  }
}
