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
 * Lays out expressions, dropping redundant parentheses. The formatted text must parse to the same syntax tree as the
 * source. For example, `(a + b) + c` keeps its parentheses, because `a + b + c` has a different tree.
 */
export class ExpressionLayouts {
  readonly #lexemes: Lexemes
  readonly #literals: readonly WrittenLiteral[]
  /**
   * The highest token index of any expression laid out so far. The formatter uses this index to find the `{` that
   * follows an `if` or `for` header.
   */
  last = -1

  /** `literals` holds the text to print for each string and number in the program. */
  constructor(lexemes: Lexemes, literals: readonly WrittenLiteral[]) {
    this.#lexemes = lexemes
    this.#literals = literals
  }

  /** Lays out an expression, and wraps it in parentheses if its precedence is lower than `least`. */
  of(expression: Expression, least: number = PRECEDENCE.conditional): Layout {
    const layout = this.#bare(expression)
    return precedenceOf(expression) >= least ? layout : ['(', indent(layout), ')']
  }

  key(key: Expression): Layout {
    // If the key is a function call, keep any parentheses that the source has around it.
    if (key.type === 'call') return this.#key(key, this.#lexemes.tokenText(key.at - 1) !== '(')
    return this.#key(key, key.type === 'variable' || key.type === 'parameter' || key.type === 'template')
  }

  /**
   * Lays out the value of an assignment or `put`. An expression that can wrap internally starts on the current line.
   * Any other expression moves to the next line if it does not fit.
   */
  value(expression: Expression): Layout {
    const layout = this.of(expression)
    return WRAPPABLE_TYPES.has(expression.type) ? [' ', layout] : group(indent([line, layout]))
  }

  put({ key, value, ttl }: Put): Layout {
    const valueLayout = this.value(value)
    // A call used as a key may need parentheses. Without them, `put f(x) -1` would be parsed with `f` as the key and
    // `(x) - 1` as the value.
    const isAmbiguous = key.type === 'call' && key.args.length === 1 && /^ (-|\[|ttl\b)/.test(flatten(valueLayout))
    const ttlLayout = ttl === null ? '' : group(indent([line, 'ttl ', this.of(ttl)]))
    return ['put ', isAmbiguous ? this.#key(key, false) : this.key(key), valueLayout, ttlLayout]
  }

  /** Lays out a key. Wraps it in parentheses unless it is a string literal or `isBare` is true. */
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
        return [expression.operator, this.of(expression.operand, PRECEDENCE.unary)]
      case 'abort':
        return ['abort ', this.of(expression.value, PRECEDENCE.postfix)]
      case 'logic': {
        const [first, ...rest] = expression.operands.map((operand) =>
          this.of(operand, PRECEDENCE[expression.operator] + 1),
        )
        return chain(
          first ?? '',
          rest.map((operand) => [expression.operator, operand]),
        )
      }
      case 'comparison': {
        const { left, operator, right } = expression
        return chain(this.of(left, PRECEDENCE.sum), [[operator, this.of(right, PRECEDENCE.sum)]])
      }
      case 'sum':
      case 'product': {
        const above = PRECEDENCE[expression.type] + 1
        const terms = expression.terms.map(({ operator, operand }): [string, Layout] => {
          return [operator, this.of(operand, above)]
        })
        return chain(this.of(expression.first, above), terms)
      }
      default:
        return expression satisfies never
    }
  }

  /**
   * Lays out the key after `expires`. `expires (limit)` must keep its parentheses, or it would parse as a variable
   * named `expires` followed by a `limit` clause. The same goes for `after` and `ttl`.
   */
  #keyOfExpires(key: Expression): Layout {
    const layout = this.key(key)
    return key.type === 'variable' && clauseWords.has(key.name) ? ['(', layout, ')'] : layout
  }

  /** Lays out a template string. It is never wrapped, because the line breaks would look like part of the string. */
  #template({ texts, values }: Template): Layout {
    const written = values.map((value) => flatten(this.of(value)))
    // Put spaces around an interpolated map literal. Otherwise its brace and the template's brace would form the escape
    // `{{`.
    const spaced = written.map((value) => (value.startsWith('{') ? ` ${value} ` : value))
    return texts.map((text, index) => [this.#bare(text), spaced[index] ?? ''])
  }

  #comprehension({ item, names, each, condition }: Comprehension): Layout {
    const filter = condition === null ? '' : [line, 'if ', this.of(condition)]
    return bracketed('[', [this.of(item), line, `for ${names.join(', ')} in `, this.of(each), filter], softline, ']')
  }

  /**
   * Lays out a conditional expression. A single conditional that is too long wraps before `?` and `:`. A chain that is
   * too long gets one line for each condition and its value.
   */
  #conditional({ choices, otherwise }: Conditional): Layout {
    const operand = (expression: Expression) => this.of(expression, PRECEDENCE['??'])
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

  #entry({ key, value, isShort }: MapEntry): Layout {
    if (isShort) return this.of(value)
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
      const isOpen = next !== undefined && capturesNextClause(operand, next)
      const layout = isOpen ? ['(', this.of(operand), ')'] : this.of(operand, PRECEDENCE.postfix)
      return indent([line, word, ' ', layout])
    })
    return group(scan.isPage ? 'page ' : 'scan ', this.key(scan.prefix), ...layouts)
  }

  #path({ target, steps }: Path): Layout {
    const isOpen = target.type === 'path' || (target.type === 'scan' && clausesOf(target).length > 0)
    const layout = isOpen ? ['(', this.of(target), ')'] : this.of(target, PRECEDENCE.postfix)
    return [layout, ...steps.map((step) => this.step(step))]
  }

  step(step: Step): Layout {
    this.last = Math.max(this.last, step.at)
    if (step.type === 'member') return [step.isOptional ? '?.' : '.', step.name]
    return [step.isOptional ? '?.[' : '[', this.of(step.index), ']']
  }
}

/** The precedence of operators. A higher level binds more tightly. */
const PRECEDENCE = {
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

function precedenceOf(expression: Expression): number {
  switch (expression.type) {
    case 'logic':
      return PRECEDENCE[expression.operator]
    case 'conditional':
    case 'comparison':
    case 'sum':
    case 'product':
    case 'unary':
      return PRECEDENCE[expression.type]
    default:
      return PRECEDENCE.postfix
  }
}

/** Returns a scan's clauses in order, as pairs of keyword and operand. The operand is null for a word that stands alone. */
function clausesOf({
  yields,
  from,
  to,
  after,
  isReverse,
  offset,
  limit,
}: Scan): readonly (readonly [string, Expression | null])[] {
  const clauses = [
    ['from', from],
    ['to', to],
    ['after', after],
    ['reverse', null],
    ['offset', offset ?? null],
    ['limit', limit],
  ] as const
  const present = clauses.filter(([word, operand]) => (word === 'reverse' ? isReverse : operand !== null))
  return yields ? [[yields, null], ...present] : present
}

/**
 * Whether `operand` needs parentheses to keep it from swallowing the scan's next clause. `next` is that clause's
 * keyword.
 */
function capturesNextClause(operand: Expression, next: string): boolean {
  // A variable named `expires` can be mistaken for the `expires` operator. For example, `from expires to x` would be
  // parsed as `from (expires to) x`. Likewise, `page offset (n)` would be a page of the index `offset`.
  if (operand.type === 'variable')
    return operand.name === 'page' ? next === 'offset' : operand.name === 'expires' && !clauseWords.has(next)
  return operand.type === 'scan' && (operand.limit === null || capturesNextClause(operand.limit, next))
}

/** Lays out a chain of binary operators. If the chain wraps, each continuation line begins with an operator. */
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
  return item.type === 'unary' ? isShort(item.operand) : SHORT_TYPES.has(item.type)
}

const SHORT_TYPES: ReadonlySet<Expression['type']> = new Set(['constant', 'literal', 'variable', 'parameter'])

/**
 * Expression types that can span several lines. The formatter wraps inside these expressions rather than moving them to
 * the next line.
 */
const WRAPPABLE_TYPES: ReadonlySet<Expression['type']> = new Set([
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
