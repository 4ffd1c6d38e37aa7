export {
  ANONYMOUS,
  type Caller,
  callerOf,
  callerWith,
  type Gatekeeper,
  type Holder,
  managingLeases,
  UNRESTRICTED_HOLDER,
} from './caller.ts'
export { isGrant, isName } from './grants.ts'
export { isValid, type Rights, type Token, type TokenGuard } from './token.ts'
export { ACCESS_KEY, Tokens } from './tokens.ts'
