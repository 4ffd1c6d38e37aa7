import { DecreeError } from './errors.ts'

// Adds the application's frames to error stack traces. Most errors are created in a response handler or a timer
// callback, where the stack has no application frames. Capturing a stack trace for every call would be slow, so we
// capture it only after a failure, and rely on V8 to list the async functions that are awaiting the call. V8 ends the
// trace at any promise with more than one listener, so the library must not attach listeners to a promise that it
// returns.

const completed = new WeakSet<DecreeError>()

/** Waits for a call. If it fails with a `DecreeError`, the error's stack trace includes the functions that await it. */
export async function withCallerStack<T>(call: Promise<T>): Promise<T> {
  try {
    return await call
  } catch (error) {
    throw await addCallerStack(error)
  }
}

/**
 * Appends the async callers of this function to the stack trace of a `DecreeError`, and returns the error. Each error
 * object is extended only once, so calls that fail with the same error each need their own copy of it.
 */
export async function addCallerStack(error: unknown): Promise<unknown> {
  if (!(error instanceof DecreeError) || completed.has(error)) return error
  completed.add(error)
  // Wait one microtask so that V8 can see the whole chain of callers. An async function that returns a promise does not
  // subscribe to that promise until the next microtask.
  await undefined
  if (error.retryable) {
    // Under overload, thousands of calls fail together. Replacing the trace is much cheaper than formatting and extending it.
    Error.captureStackTrace(error)
    return error
  }
  const { stack } = error
  const { stack: current } = new Error()
  // `stack` may not be a string if the application has overridden `Error.prepareStackTrace`.
  if (typeof stack !== 'string' || typeof current !== 'string') return error
  // Skip the first two lines: the error message and this function's own frame.
  const frames = current.split('\n').slice(2)
  // If the error was created within the caller's own call chain, its trace already contains these frames.
  if (stack.includes(frames.at(-1) ?? '')) return error
  error.stack = [stack, ...frames.filter((frame) => !stack.includes(frame))].join('\n')
  return error
}
