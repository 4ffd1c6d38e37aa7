import type { Template } from '../../ast.ts'
import type { TreeNode } from '../../walk.ts'
import { abbreviate } from '../abbreviate.ts'
import type { Check, Context } from './rule.ts'

/** Finds two mistakes: a template that lacks its leading `$`, and a template that uses JavaScript's `${…}` syntax. */
export function placeholders(nodes: readonly TreeNode[], { variables, scope }: Context): readonly Check[] {
  const keys = new Set<TreeNode>()
  const names = new Set(variables.keys())
  let mayFillIn = false
  for (const node of nodes) {
    if ('key' in node) keys.add(node.key)
    else if (node.type === 'scan') keys.add(node.prefix)
    else if (node.type === 'parameter') names.add(`$${node.name}`)
    else if (node.type === 'call') mayFillIn ||= node.name === 'replace' || node.name === 'split'
  }
  const checks = nodes.filter((node) => node.type === 'template').map((node) => strayDollar(node, keys.has(node)))
  // A program that calls `replace` or `split` may use braces on purpose, as in `replace(text, "{name}", name)`. In such
  // a program, we warn only about strings that are used as keys.
  const checksValues = names.size > 0 && !mayFillIn
  const candidates = nodes.filter((node) => node.type === 'literal').filter((node) => checksValues || keys.has(node))
  if (candidates.length === 0) return checks
  const loopNames = scope?.keys.size ? privateLoopVariables(nodes) : new Set<string>()
  const missingDollar: Check = (source) => {
    for (const literal of candidates) {
      const text = source.literals[literal.slot]
      if (typeof text !== 'string' || !(text.includes('{') || text.includes('$'))) continue
      // A note would prevent a module's deployment, and a sentence may be a template for the application to fill in.
      const isSentence = scope !== undefined && !keys.has(literal) && text.includes(' ') && !text.includes('${')
      if (isSentence && !text.match(/(?<=\{)\w+/g)?.some((name) => loopNames.has(name))) continue
      const template = intendedTemplate(text, names, keys.has(literal), scope === undefined ? '$' : '')
      if (template === undefined || source.token(literal.writtenAt ?? literal.at).startsWith('$')) continue
      const code = `$${JSON.stringify(abbreviate(template, TEMPLATE_SHOWN_MAX))}`
      source.report(
        literal.at,
        `only templates insert values; write ${code} (in a template, {{ and }} are literal braces)`,
        'template-syntax',
      )
    }
  }
  return [...checks, missingDollar]
}

/** The loop variables whose names the application cannot know, because no map literal has such a field. */
function privateLoopVariables(nodes: readonly TreeNode[]): ReadonlySet<string> {
  const names = new Set(nodes.flatMap((node) => ('names' in node ? node.names : [])))
  for (const { key } of nodes.flatMap((node) => (node.type === 'map' ? node.entries : [])))
    if (key.type === 'constant') names.delete(String(key.value))
  return names
}

/**
 * Warns about JavaScript's `${…}` syntax in a template, as in `$"user/${id}"`. The `$` could also be a currency sign,
 * as in `$"costs ${price}"`, so warn only if the template is used as a key or looks like one.
 */
function strayDollar({ texts, at }: Template, isKey: boolean): Check {
  const beforeValues = texts.slice(0, -1)
  const pattern = isKey ? /\$$/ : /^[\w/:.-]*[/:]\$$/
  return (source) => {
    if (!beforeValues.some(({ slot }) => pattern.test(String(source.literals[slot])))) return
    source.report(
      at,
      'the $ before { becomes part of the string; remove it, or write {"$"} if it is intended',
      'template-syntax',
    )
  }
}

/**
 * Guesses which template the author of a plain string meant to write. For example, given `user/${id}`, it returns
 * `user/{id}`. Returns undefined if the string has no placeholders. Also returns undefined if a placeholder uses an
 * unknown name, because the string may then be a template for other software.
 */
function intendedTemplate(text: string, names: ReadonlySet<string>, isKey: boolean, sigil: string): string | undefined {
  let count = 0
  let isCertain = true
  const template = text.replace(isKey ? IN_KEY : IN_VALUE, (placeholder) => {
    const path = placeholder.replace(/[${}]/g, '')
    const [name = ''] = path.split(/\W/)
    count += 1
    isCertain &&= names.has(name) || names.has(`$${name}`) || (isKey && /\$\{|\{\$/.test(placeholder))
    return `{${names.has(name) ? '' : sigil}${path}}`
  })
  return count > 0 && isCertain ? template.replaceAll('${', '{') : undefined
}

/** Matches `{user}`, `{$user}` and `${user.id}`, but not `{{user}}`. */
const IN_VALUE = /\$?(?<!\{)\{\$?[A-Za-z_][\w.?[\]]*\}/g
/** Like `IN_VALUE`, but also matches `$user` and any expression in `${…}`. */
const IN_KEY = new RegExp(String.raw`${IN_VALUE.source}|\$\{[^{}]+\}|\$[A-Za-z_]\w*`, 'g')

const TEMPLATE_SHOWN_MAX = 60
