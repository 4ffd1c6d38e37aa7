import { limits } from '../../lang/limits.ts'

/** Whether the text can be the name of a module, or of a program within a module. */
export function isName(text: string): boolean {
  return text.length <= limits.nameLengthMax && /^[A-Za-z_]\w*$/.test(text)
}

/** Whether the text has the form `bank.transfer` or `bank.*`. */
export function isGrant(text: string): boolean {
  const [module = '', program = '', ...rest] = text.split('.')
  return isName(module) && (program === '*' || isName(program)) && rest.length === 0
}

/** Returns a function that decides whether the grants allow calling a program such as `bank.transfer`. */
export function grantMatcher(grants: readonly string[]): (name: string) => boolean {
  const prefixes = grants.filter((grant) => grant.endsWith('.*')).map((grant) => grant.slice(0, -1))
  return (name) => grants.includes(name) || prefixes.some((prefix) => name.startsWith(prefix))
}
