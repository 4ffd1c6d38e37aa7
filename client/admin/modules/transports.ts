import { setTimeout as pause } from 'node:timers/promises'
import type { ModulesResponse } from '../../../proto/gen/decree/v1/store.ts'
import type { ModuleRequest } from '../../../proto/wire/modules.ts'
import type { WithSession } from '../background.ts'
import { cancellable } from '../cancellable.ts'
import { withCluster } from '../diagnosis.ts'
import type { ClusterAccess } from '../fetch-status.ts'
import {
  ADMIN_RETRY_MS_MAX,
  type AdminRpc,
  checkAdminResponse,
  retryTemporaryFailures,
  withLeader,
} from '../leader-client.ts'
import { type AdminModules, administerModules } from './modules.ts'

/** How long a deployment waits for the leader to compile its programs. It then takes effect regardless. */
const PREPARATION_MS_MAX = 30_000
/** The pauses between its requests grow, because each request contains the whole module. */
const PAUSE_MS_MIN = 20
const PAUSE_MS_MAX = 500

/** Returns the module administration API for a remote cluster, using gRPC. */
export function modulesOf(access: ClusterAccess): AdminModules {
  return administerModules(
    (request, { timeoutMs }) => sendToLeader(access, request, timeoutMs),
    ({ timeoutMs }, act) => withCluster(access, timeoutMs, act),
  )
}

/**
 * Sends a request to the leader over gRPC, and retries after temporary failures. Throws a `DecreeError` if the request
 * ultimately fails.
 */
export async function sendToLeader(
  access: ClusterAccess,
  request: ModuleRequest,
  timeoutMs: number = ADMIN_RETRY_MS_MAX,
): Promise<ModulesResponse> {
  const untilMs = performance.now() + PREPARATION_MS_MAX
  // One client serves all requests, so that only the first one has to find the leader.
  return withLeader(access, async (leader) => {
    const send = (sent: ModuleRequest) =>
      retryTemporaryFailures(timeoutMs, () => leader.attempt(rpcOf(sent)), access.signal)
    for (let pauseMs = PAUSE_MS_MIN; request.type === 'deploy' && performance.now() < untilMs; pauseMs *= 1.5) {
      const response = await send({ ...request, ifPrepared: true })
      if (response.modules.length > 0) return response
      await pause(Math.min(pauseMs, PAUSE_MS_MAX))
    }
    return send(request)
  })
}

function rpcOf(request: ModuleRequest): AdminRpc<ModulesResponse> {
  return (client, ...rest) => {
    switch (request.type) {
      case 'list':
        return client.listModules({}, ...rest)
      case 'get':
        return client.getModule(request, ...rest)
      case 'deploy':
        return client.deployModule(request, ...rest)
      case 'remove':
        return client.removeModule(request, ...rest)
      case 'index':
        return client.manageIndexes(request, ...rest)
    }
  }
}

/** Returns the module administration API for an in-process store. `attempt` sends one request to the current leader. */
export function modulesInProcess(
  attempt: (request: ModuleRequest, timeoutMs: number) => Promise<ModulesResponse>,
  withSession: WithSession,
): AdminModules {
  return administerModules(
    (request, options) =>
      cancellable(options, (signal) => {
        const { timeoutMs = ADMIN_RETRY_MS_MAX } = options
        // After a temporary failure, the outcome of a change is unknown, because it may still be committed later.
        const outcome = request.type === 'list' || request.type === 'get' ? 'none' : 'unknown'
        return retryTemporaryFailures(
          timeoutMs,
          async () => checkAdminResponse(await attempt(request, timeoutMs), outcome),
          signal,
        )
      }),
    withSession,
  )
}
