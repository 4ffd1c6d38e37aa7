import type { ModuleRequest } from '../../../proto/wire/modules.ts'
import type { Caller } from '../../access/index.ts'
import type { ChangeContext } from '../host.ts'
import type { LeaderState } from '../leader-state.ts'
import type { Respond, TokenRequest } from '../requests.ts'
import { manageModules } from './manage-modules.ts'
import { changeTokens } from './manage-tokens.ts'
import { type RestoreChunk, type RestoreCommand, restoreChunk, undoRestore } from './restore.ts'

/** An administrative request that the leader orders together with transactions. */
export type AdminRequest =
  | { readonly type: 'restore'; readonly chunk: RestoreChunk }
  | ({ readonly type: 'undoRestore' } & RestoreCommand)
  | { readonly type: 'tokens'; readonly request: TokenRequest; readonly caller: Caller | undefined }
  | { readonly type: 'modules'; readonly request: ModuleRequest; readonly caller: Caller | undefined }

/** Runs the request. Each kind finishes reading before it changes the batch, so a LostEntryError leaves no trace. */
export function administer(state: LeaderState, admin: AdminRequest, respond: Respond, context: ChangeContext): void {
  if (admin.type === 'tokens') changeTokens(state, admin.request, admin.caller, respond, context)
  else if (admin.type === 'modules') manageModules(state, admin.request, admin.caller, respond, context)
  else if (admin.type === 'undoRestore') undoRestore(state, admin, respond, context)
  else restoreChunk(state, admin.chunk, respond, context)
}
