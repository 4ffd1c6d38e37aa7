import { DecreeError } from './errors.ts'

// Adds the application's frames to error stack traces. Most errors are created in a response handler or a timer
// callback, where the stack has no application frames.
//
// Capturing a stack trace for every call would be slow, so we capture one only after a failure. This works because V8's
// traces include the async functions that are awaiting the call. However, a trace stops at any promise with more than
// one listener. The library must therefore not attach listeners to the promises that it returns.

const errorsWithCallerStack = new WeakSet<DecreeError>()

/** Awaits `call`. If the call fails with a `DecreeError`, adds the async callers to the error's stack trace. */
export async function withCallerStack<T>(call: Promise<T>): Promise<T> {
  try {
    return await call
  } catch (error) {
    throw await addCallerStack(error)
  }
}

/**
 * Appends the async callers of this function to the stack trace of a `DecreeError`, and returns the error.
 *
 * Each error object is updated only once. Calls that fail for the same reason therefore need separate copies of the
 * error, or they would all show the first call's stack trace.
 */
export async function addCallerStack(error: unknown): Promise<unknown> {
  if (!(error instanceof DecreeError) || errorsWithCallerStack.has(error)) return error
  errorsWithCallerStack.add(error)
  // Yield for one microtask, so that all callers have started awaiting our promise. Otherwise, V8's trace would omit
  // async callers that use `return promise` without `await`.
  await undefined
  if (error.retryable) {
    // An overloaded cluster causes thousands of retryable errors, so this path must be fast. Overwriting the stack
    // trace is cheaper than appending to it.
    Error.captureStackTrace(error)
    return error
  }
  const { stack } = error
  const { stack: current } = new Error()
  // `stack` can have any type if the application has overridden `Error.prepareStackTrace`.
  if (typeof stack !== 'string' || typeof current !== 'string') return error
  // Skip the first two lines: the error message and this function's own frame.
  const frames = current.split('\n').slice(2)
  // There is nothing to add if the error's trace already includes the outermost caller.
  if (stack.includes(frames.at(-1) ?? '')) return error
  error.stack = [stack, ...frames.filter((frame) => !stack.includes(frame))].join('\n')
  return error
}
