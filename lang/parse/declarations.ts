/** Each kind of declaration: its keyword, the word that may precede the keyword, and the token after the name. */
export const DECLARATIONS = [
  { kind: 'program', modifier: 'export', afterName: '(' },
  { kind: 'type', modifier: null, afterName: '=' },
  { kind: 'key', modifier: null, afterName: '(' },
  { kind: 'index', modifier: 'unique', afterName: 'of' },
  { kind: 'const', modifier: null, afterName: '=' },
] as const

/** The words that can begin a declaration. They are not reserved. */
export const declarationWords: readonly string[] = DECLARATIONS.flatMap(({ kind, modifier }) =>
  modifier === null ? kind : [modifier, kind],
)

/** A declaration's token indexes. `end` is exclusive. A module's header, or a whole plain program, is `other`. */
export interface DeclarationRange {
  readonly kind: (typeof DECLARATIONS)[number]['kind'] | 'other'
  readonly start: number
  readonly end: number
  /** Whether the declaration begins with `export` or `unique`. */
  readonly hasModifier: boolean
  /** The index of the name, or -1 for `other`. */
  readonly nameAt: number
}

/**
 * Splits any tokens into declarations, without parsing them. A declaration begins after `;` or `}`, where no statement
 * can begin in the same way. To recover from unfinished code, it can also begin wherever `beginsLine` is true.
 */
export function splitDeclarations(
  tokens: readonly string[],
  beginsLine: (at: number) => boolean = () => false,
): readonly DeclarationRange[] {
  const heads: Omit<DeclarationRange, 'end'>[] = [{ kind: 'other', start: 0, hasModifier: false, nameAt: -1 }]
  let depth = 0
  for (let start = 1; start < tokens.length; start += 1) {
    depth += Number(tokens[start - 1] === '{') - Number(tokens[start - 1] === '}')
    if (tokens[start - 1] !== ';' && tokens[start - 1] !== '}' && !beginsLine(start)) continue
    const [first, second = '', third] = tokens.slice(start, start + 3)
    const found = DECLARATIONS.find(({ kind, modifier, afterName }) =>
      first === modifier ? second === kind : first === kind && /^\w+$/.test(second) && third === afterName,
    )
    // `const x = …` inside a program is a common mistake, which must be reported there.
    if (found === undefined || (found.kind === 'const' && depth > 0 && !beginsLine(start))) continue
    depth = 0
    const hasModifier = first !== found.kind
    heads.push({ kind: found.kind, start, hasModifier, nameAt: start + (hasModifier ? 2 : 1) })
    if (hasModifier) start += 1
  }
  return heads.map((head, index) => ({ ...head, end: heads[index + 1]?.start ?? tokens.length }))
}
