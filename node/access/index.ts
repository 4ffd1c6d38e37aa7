export {
  ANONYMOUS,
  ANYBODY,
  type Caller,
  callerOf,
  callerWith,
  type Gatekeeper,
  type Holder,
} from './caller.ts'
export { isGrant, isName } from './grants.ts'
export { isValid, type Token, type TokenGuard } from './token.ts'
export { ACCESS_KEY, Tokens } from './tokens.ts'
