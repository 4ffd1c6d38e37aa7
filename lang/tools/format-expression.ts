import type {
  CallExpression,
  Comprehension,
  Conditional,
  Expression,
  ListNode,
  MapEntry,
  MapNode,
  Path,
  Put,
  Scan,
  Step,
  Template,
} from '../ast.ts'
import { clauseWords } from '../parse/words.ts'
import { bracketed, closing, flatten, group, indent, type Layout, line, separated, softline } from './layout.ts'
import type { Lexemes, WrittenLiteral } from './lexemes.ts'

/**
 * Lays out expressions with only the parentheses that their trees need. Parentheses that create a nested tree are kept,
 * as in `(a + b) + c`, so that the formatted text has the same tree.
 */
export class ExpressionLayouts {
  readonly #lexemes: Lexemes
  readonly #literals: readonly WrittenLiteral[]
  /** The highest token number of all nodes laid out so far. */
  last = -1

  /** `literals` contains the text to write for each string and number. */
  constructor(pieces: Lexemes, literals: readonly WrittenLiteral[]) {
    this.#lexemes = pieces
    this.#literals = literals
  }

  /** `least` is the lowest precedence that needs no parentheses here. */
  of(expression: Expression, least: number = LEVELS.conditional): Layout {
    const layout = this.#bare(expression)
    return levelOf(expression) >= least ? layout : ['(', indent(layout), ')']
  }

  key(key: Expression): Layout {
    // Older servers accept a call as a key only in parentheses, so the parentheses stay if the source has them.
    if (key.type === 'call') return this.#key(key, this.#lexemes.written(key.at - 1) !== '(')
    return this.#key(key, key.type === 'variable' || key.type === 'parameter' || key.type === 'template')
  }

  /** Lays out the value after a `=` or a key. Expressions that can be broken inside begin on the same line. */
  value(expression: Expression): Layout {
    const layout = this.of(expression)
    return BREAKING.has(expression.type) ? [' ', layout] : group(indent([line, layout]))
  }

  put({ key, value, ttl }: Put): Layout {
    const valueLayout = this.value(value)
    // Without parentheses around the key, `put f(x) -1` would write `(x) - 1` to the key in the variable `f`.
    const isAmbiguous = key.type === 'call' && key.args.length === 1 && /^ (-|\[|ttl\b)/.test(flatten(valueLayout))
    const ttlLayout = ttl === null ? '' : group(indent([line, 'ttl ', this.of(ttl)]))
    return ['put ', isAmbiguous ? this.#key(key, false) : this.key(key), valueLayout, ttlLayout]
  }

  /** Lays out a key with parentheses, unless it is a string or `isBare` is set. */
  #key(key: Expression, isBare: boolean): Layout {
    const isString = key.type === 'literal' && this.#literals[key.slot]?.kind === 'string'
    const layout = this.#bare(key)
    return isBare || isString ? layout : ['(', indent(layout), ')']
  }

  #bare(expression: Expression): Layout {
    this.last = Math.max(this.last, expression.at)
    switch (expression.type) {
      case 'constant':
        return String(expression.value)
      case 'literal':
        return this.#literals[expression.slot]?.written ?? ''
      case 'variable':
        return expression.name
      case 'parameter':
        return `$${expression.name}`
      case 'template':
        return this.#template(expression)
      case 'comprehension':
        return this.#comprehension(expression)
      case 'conditional':
        return this.#conditional(expression)
      case 'list':
        return this.#list(expression)
      case 'map':
        return this.#map(expression)
      case 'call':
        return this.#call(expression)
      case 'get':
      case 'exists':
      case 'version':
      case 'revision':
        return [expression.type, ' ', this.key(expression.key)]
      case 'expires':
        return ['expires ', this.#keyOfExpires(expression.key)]
      case 'scan':
        return this.#scan(expression)
      case 'path':
        return this.#path(expression)
      case 'unary':
        return [expression.operator, this.of(expression.operand, LEVELS.unary)]
      case 'logic': {
        const [first, ...rest] = expression.operands.map((operand) => this.of(operand, LEVELS[expression.operator] + 1))
        return chain(
          first ?? '',
          rest.map((operand) => [expression.operator, operand]),
        )
      }
      case 'comparison': {
        const { left, operator, right } = expression
        return chain(this.of(left, LEVELS.sum), [[operator, this.of(right, LEVELS.sum)]])
      }
      case 'sum':
      case 'product': {
        const above = LEVELS[expression.type] + 1
        const terms = expression.terms.map(({ operator, operand }): [string, Layout] => {
          return [operator, this.of(operand, above)]
        })
        return chain(this.of(expression.first, above), terms)
      }
      default:
        return expression satisfies never
    }
  }

  /** Parenthesizes a variable named like a clause word, which would otherwise make `expires` parse as a variable. */
  #keyOfExpires(key: Expression): Layout {
    const layout = this.key(key)
    return key.type === 'variable' && clauseWords.has(key.name) ? ['(', layout, ')'] : layout
  }

  /** A template is never broken, because the line breaks would look like a part of its text. */
  #template({ texts, values }: Template): Layout {
    const written = values.map((value) => flatten(this.of(value)))
    // Without a space, the brace of a map would form the escape `{{`.
    const spaced = written.map((value) => (value.startsWith('{') ? ` ${value} ` : value))
    return texts.map((text, index) => [this.#bare(text), spaced[index] ?? ''])
  }

  #comprehension({ item, names, each, condition }: Comprehension): Layout {
    const filter = condition === null ? '' : [line, 'if ', this.of(condition)]
    return bracketed('[', [this.of(item), line, `for ${names.join(', ')} in `, this.of(each), filter], softline, ']')
  }

  /** A single choice is broken before both operators. A chain is broken into one choice per line. */
  #conditional({ choices, otherwise }: Conditional): Layout {
    const operand = (expression: Expression) => this.of(expression, LEVELS['??'])
    const gap = choices.length === 1 ? line : ' '
    const layouts = choices.map(({ condition, value }) => [operand(condition), gap, '? ', operand(value), line, ': '])
    return group(indent([...layouts, operand(otherwise)]))
  }

  #list({ items }: ListNode): Layout {
    const layouts = items.map((item) => this.of(item))
    return bracketed('[', items.every(isShort) ? filled(layouts) : separated(layouts), closing(','), ']')
  }

  #map({ entries }: MapNode): Layout {
    return bracketed('{', separated(entries.map((entry) => this.#entry(entry))), closing(','), '}')
  }

  #entry({ key, value }: MapEntry): Layout {
    const isWord = key.type === 'constant' && typeof key.value === 'string'
    return [this.#key(key, isWord), ': ', this.of(value)]
  }

  #call({ name, args }: CallExpression): Layout {
    return bracketed(`${name}(`, separated(args.map((argument) => this.of(argument))), softline, ')')
  }

  #scan(scan: Scan): Layout {
    const clauses = clausesOf(scan)
    const layouts = clauses.map(([word, operand], index) => {
      if (operand === null) return indent([line, word])
      const next = clauses[index + 1]?.[0]
      const isOpen = next !== undefined && takesClause(operand, next)
      const layout = isOpen ? ['(', this.of(operand), ')'] : this.of(operand, LEVELS.postfix)
      return indent([line, word, ' ', layout])
    })
    return group('scan ', this.key(scan.prefix), ...layouts)
  }

  #path({ target, steps }: Path): Layout {
    const isOpen = target.type === 'path' || (target.type === 'scan' && clausesOf(target).length > 0)
    const layout = isOpen ? ['(', this.of(target), ')'] : this.of(target, LEVELS.postfix)
    return [layout, ...steps.map((step) => this.step(step))]
  }

  step(step: Step): Layout {
    this.last = Math.max(this.last, step.at)
    if (step.type === 'member') return [step.isOptional ? '?.' : '.', step.name]
    return [step.isOptional ? '?.[' : '[', this.of(step.index), ']']
  }
}

/** The precedence of operators. A higher level binds more tightly. */
const LEVELS = {
  conditional: 0,
  '??': 1,
  '||': 2,
  '&&': 3,
  comparison: 4,
  sum: 5,
  product: 6,
  unary: 7,
  postfix: 8,
} as const

function levelOf(expression: Expression): number {
  switch (expression.type) {
    case 'logic':
      return LEVELS[expression.operator]
    case 'conditional':
    case 'comparison':
    case 'sum':
    case 'product':
    case 'unary':
      return LEVELS[expression.type]
    default:
      return LEVELS.postfix
  }
}

/** The clauses of a scan in their order, each with its word and its operand, if it has one. */
function clausesOf({ from, to, after, isReverse, limit }: Scan): readonly (readonly [string, Expression | null])[] {
  const clauses = [
    ['from', from],
    ['to', to],
    ['after', after],
    ['reverse', null],
    ['limit', limit],
  ] as const
  return clauses.filter(([word, operand]) => (word === 'reverse' ? isReverse : operand !== null))
}

/** Whether an unparenthesized operand would swallow the scan's next clause, which begins with the word `next`. */
function takesClause(operand: Expression, next: string): boolean {
  // Unless the next word is one of `clauseWords`, `expires` would parse as an operator with that word as its key.
  if (operand.type === 'variable') return operand.name === 'expires' && !clauseWords.has(next)
  return operand.type === 'scan' && (operand.limit === null || takesClause(operand.limit, next))
}

/** When a chain is broken into lines, each line begins with an operator. */
function chain(first: Layout, rest: readonly (readonly [operator: string, operand: Layout])[]): Layout {
  return group(first, indent(rest.map(([operator, operand]) => [line, operator, ' ', operand])))
}

/** Writes as many items per line as fit. */
function filled(layouts: readonly Layout[]): readonly Layout[] {
  return layouts.map((layout, index) => {
    const comma = index < layouts.length - 1 ? ',' : ''
    return index === 0 ? [layout, comma] : group(line, layout, comma)
  })
}

function isShort(item: Expression): boolean {
  return item.type === 'unary' ? isShort(item.operand) : SHORT.has(item.type)
}

const SHORT: ReadonlySet<Expression['type']> = new Set(['constant', 'literal', 'variable', 'parameter'])

/** Expression types that can span several lines. A line break inside them is preferred to a break before them. */
const BREAKING: ReadonlySet<Expression['type']> = new Set([
  'list',
  'comprehension',
  'conditional',
  'map',
  'call',
  'scan',
  'logic',
  'comparison',
  'sum',
  'product',
])
