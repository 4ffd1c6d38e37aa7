import type { Declaration, Field, Type } from '../ast.ts'
import { bracketed, closing, type Layout, separated } from './layout.ts'

/** Returns the layout of a program's signature, which is the part of the declaration before the body. */
export function signatureLayout({ isExported, name, parameters, result }: Declaration): Layout {
  return [
    isExported ? 'export ' : '',
    fieldsLayout(`program ${name}(`, parameters, ')'),
    result === null ? '' : [': ', typeLayout(result)],
  ]
}

function fieldsLayout(open: string, fields: readonly Field[], close: string): Layout {
  return bracketed(open, separated(fields.map(({ name, type }) => [name, ': ', typeLayout(type)])), closing(','), close)
}

function typeLayout(type: Type): Layout {
  switch (type.kind) {
    case 'list':
      return ['[', typeLayout(type.of), ']']
    case 'map':
      return ['{[string]: ', typeLayout(type.of), '}']
    case 'optional':
      return [typeLayout(type.of), '?']
    case 'record':
      return fieldsLayout('{', type.fields, '}')
    default:
      return type.kind
  }
}
