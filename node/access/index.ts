export {
  ANONYMOUS,
  type Caller,
  callerAt,
  callerOf,
  callerWith,
  type Gatekeeper,
  type Holder,
  managingLeases,
  UNRESTRICTED_HOLDER,
  withAddress,
} from './caller.ts'
export type { ClientCertificate, ClientObserver, ConnectedClient } from './client-observer.ts'
export { isGrant, isName } from './grants.ts'
export { INVALID_TOKEN_MESSAGE, idOfToken, isValid, type Rights, type Token, type TokenGuard } from './token.ts'
export { ACCESS_KEY, Tokens } from './tokens.ts'
