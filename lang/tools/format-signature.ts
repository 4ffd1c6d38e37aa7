import type { DeclarationNode, FieldNode, IndexDeclaration, KeyDeclaration, Label, Literal, TypeNode } from '../ast.ts'
import type { ExpressionLayouts } from './format-expression.ts'
import { bracketed, closing, group, indent, type Layout, line, separated, softline } from './layout.ts'

/** Returns the layout of a program's signature, which is the part of the declaration before the body. */
export function signatureLayout(
  { isExported, name, parameters, result }: DeclarationNode,
  layouts: ExpressionLayouts,
): Layout {
  return [
    isExported ? 'export ' : '',
    fieldsLayout(`program ${name}(`, parameters, ')', layouts),
    result === null ? '' : [': ', typeLayout(result, layouts)],
  ]
}

/** Returns the layout of a key declaration, without its semicolon. */
export function keyLayout({ name, parts, value }: KeyDeclaration, layouts: ExpressionLayouts): Layout {
  return [fieldsLayout(`key ${name}(`, parts, ')', layouts), ': ', typeLayout(value, layouts)]
}

/** Returns the layout of an index declaration, without its semicolon. */
export function indexLayout(
  { name, isUnique, of, columns, count, sum }: IndexDeclaration,
  layouts: ExpressionLayouts,
): Layout {
  const labels = (list: readonly Label[]) =>
    separated(list.map((label) => (label.quoted ? layouts.of(label.quoted) : label.name)))
  return [
    bracketed(`${isUnique ? 'unique ' : ''}index ${name} of ${of.name}(`, labels(columns), closing(','), ')'),
    count ? bracketed(' count(', labels(count), softline, ')') : '',
    sum ? bracketed(' sum(', labels([sum]), softline, ')') : '',
  ]
}

function fieldsLayout(
  open: string,
  fields: readonly (FieldNode | Literal)[],
  close: string,
  layouts: ExpressionLayouts,
): Layout {
  return bracketed(
    open,
    separated(
      fields.map((field) =>
        'slot' in field
          ? layouts.of(field)
          : [
              field.quoted ? layouts.of(field.quoted) : field.name,
              ': ',
              typeLayout(field.type, layouts),
              field.default ? [' = ', layouts.of(field.default)] : '',
            ],
      ),
    ),
    closing(','),
    close,
  )
}

export function typeLayout(type: TypeNode, layouts: ExpressionLayouts): Layout {
  switch (type.kind) {
    case 'list':
      return ['[', typeLayout(type.of, layouts), ']']
    case 'map':
      return ['{[string]: ', typeLayout(type.of, layouts), '}']
    case 'optional':
      return [typeLayout(type.of, layouts), '?']
    case 'record':
      return fieldsLayout(type.base ? `${type.base.name} & {` : '{', type.fields, '}', layouts)
    case 'union':
    case 'variants': {
      const start = type.hasLeadingBar ? [softline, '| '] : ''
      const members = type.members.map((member) =>
        'slot' in member ? layouts.of(member) : typeLayout(member, layouts),
      )
      return group(indent(members.map((member, index) => [index === 0 ? start : [line, '| '], member])))
    }
    case 'named':
      return type.name
    default:
      return type.kind
  }
}
