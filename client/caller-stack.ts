import { DecreeError } from './errors.ts'

// Most errors are created in the handler of a response or a timer, where the stack contains nothing of the application.
// Capturing a stack for every call would be slow, so it is captured after a failure: V8 then lists the async functions that
// await the call. V8 stops at a promise with more than one listener, so the library must not also listen to a promise
// that it returns.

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
 * Appends the functions that await the current one to the stack trace of a `DecreeError`, and returns the error. This happens
 * once per error, so calls that fail together each need a copy.
 */
export async function addCallerStack(error: unknown): Promise<unknown> {
  if (!(error instanceof DecreeError) || completed.has(error)) return error
  completed.add(error)
  // Wait one microtask, because an async function that returns a promise subscribes to it only then.
  await undefined
  if (error.retryable) {
    // Under overload, thousands of calls fail together. Replacing the trace is much cheaper than formatting and extending it.
    Error.captureStackTrace(error)
    return error
  }
  const { stack } = error
  const { stack: current } = new Error()
  // An application's `Error.prepareStackTrace` can return anything.
  if (typeof stack !== 'string' || typeof current !== 'string') return error
  // The first two lines are the message and this function.
  const frames = current.split('\n').slice(2)
  // An error that was created on behalf of the caller already has these frames.
  if (stack.includes(frames.at(-1) ?? '')) return error
  error.stack = [stack, ...frames.filter((frame) => !stack.includes(frame))].join('\n')
  return error
}
