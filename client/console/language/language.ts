import type { Actions, Outcome, WorkerRequest } from './worker.ts'
import script from './worker.ts?worker&url'

let worker: Worker | undefined

/**
 * Analyzes or formats source text in a web worker, so that the page stays responsive. Resolves with an error if the
 * text is invalid. The worker is loaded on first use.
 */
export function callLanguageWorker<Act extends keyof Actions>(
  act: Act,
  ...args: Parameters<Actions[Act]>
): Promise<Outcome<ReturnType<Actions[Act]>>> {
  worker ??= new Worker(trusted(script), { type: 'module' })
  const { port1: port, port2: theirs } = new MessageChannel()
  const question: WorkerRequest = { act, args }
  worker.postMessage(question, [theirs])
  return new Promise((resolve) => {
    port.onmessage = ({ data }) => {
      port.close()
      resolve(data)
    }
  })
}

interface ScriptPolicies {
  createPolicy(name: string, rules: { createScriptURL(url: string): string }): { createScriptURL(url: string): string }
}

/**
 * Approves a script URL through a Trusted Types policy. Browsers that enforce Trusted Types would not load the script
 * otherwise.
 */
function trusted(url: string): string {
  const { trustedTypes } = globalThis as { readonly trustedTypes?: ScriptPolicies }
  return trustedTypes?.createPolicy('decree-language', { createScriptURL: (own) => own }).createScriptURL(url) ?? url
}
