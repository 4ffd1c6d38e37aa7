import type { Field, RecordType, Type } from '../../../lang/ast.ts'
import { hasDefaults, isOmittable } from '../../../lang/module/defaults.ts'
import type { ExportedProgram, Module } from '../../../lang/module/module.ts'
import { formatSignature } from '../../../lang/module/signature.ts'
import { tagsOf } from '../../../lang/module/variants.ts'
import { IDEMPOTENCY, json, object, PROBLEM, RESULT, TIMEOUT } from '../../frontends/http/schemas.ts'
import { typeNames } from './names.ts'

/** Generates an OpenAPI 3.1 document that describes how to call a module's exported programs over HTTP. */
export function openApiOf({ name, doc, types, indexes, programs, parts }: Module): object {
  const unique = indexes.filter(({ isUnique }) => isUnique).map((index) => `\`${name}.${index.name}\``)
  const { $id, ...problem } = PROBLEM
  const aborts = abortSchemas(parts)
  const ownNames = [...Object.keys(aborts), $id, ...programs.map(committedName), ...programs.map(requestName)]
  const typeName = typeNames(types, ownNames)
  const schemas = new Map<string, object>()
  const taken = new Set([...ownNames, ...types.flatMap((each) => [typeName(each.name), typeName(each.name, true)])])
  const declarations = new Map<string | undefined, (typeof types)[number]>(types.map((each) => [each.name, each]))
  const refer: Use['refer'] = (used, use) => {
    const declared = used.name
    const { type, doc } = declarations.get(declared) ?? { type: used }
    const isInput = use.isInput && hasDefaults(type)
    let name = declared === undefined ? use.name : typeName(declared, isInput)
    if (declared === undefined) while (taken.has(name)) name += '_'
    taken.add(name)
    // Named types are open even in arguments. Otherwise, a validating client would reject a result after a deployment
    // has added a field.
    const inner = declared === undefined ? use : { refer, name, isInput, isClosed: false }
    if (!schemas.has(name)) schemas.set(name, described(schemaOf(type, inner), doc))
    return reference(name)
  }
  const programSchemas = programs.flatMap((program) => [
    [
      requestName(program),
      recordSchema(program.parameters, { refer, name: program.name, isInput: true, isClosed: true }, true),
    ],
    [
      committedName(program),
      committedSchema(program, { refer, name: `${program.name}Result`, isInput: false, isClosed: false }),
    ],
  ])
  return {
    openapi: '3.1.0',
    info: { title: name, version: '1', ...(doc !== '' && { description: doc }) },
    servers: [{ url: 'http://127.0.0.1:8080', description: 'Any node that runs with --http.' }],
    security: [{}, { token: [] }],
    paths: Object.fromEntries(
      programs.map((program) => [`/v1/call/${name}.${program.name}`, { post: operationOf(name, program, unique) }]),
    ),
    components: {
      securitySchemes: { token: { type: 'http', scheme: 'bearer' } },
      schemas: { ...Object.fromEntries([...schemas, ...programSchemas]), ...aborts, [$id]: problem },
    },
  }
}

/** Lists the same codes as the generated TypeScript client. */
function abortSchemas(parts: Module['parts']): object {
  const found = new Set(parts.flatMap(({ abortCodes }) => abortCodes))
  const codes = [...found].filter((code) => code !== null)
  const aborted = (schema: object) =>
    object({ status: literal('aborted'), value: { ...schema, description: 'The value of `abort`.' } })
  if (codes.length === 0) return { Aborted: aborted({}) }
  const listed = { type: 'string', enum: codes }
  const code = { $ref: reference('AbortCode') }
  const other = { description: 'A value without a code, or with a code that a later version of the module has added.' }
  return {
    Aborted: aborted({ anyOf: [code, object({ code }), other] }),
    AbortCode: found.has(null) ? { anyOf: [listed, { type: 'string' }] } : listed,
  }
}

function operationOf(moduleName: string, program: ExportedProgram, uniqueIndexes: readonly string[]): object {
  const content = { 'application/problem+json': { schema: { $ref: reference(PROBLEM.$id) } } }
  const conflict = `The call failed. If \`code\` is \`duplicate\`, \`subject\` names the unique index: ${uniqueIndexes.join(', ')}.`
  const mapping = { committed: reference(committedName(program)), aborted: reference('Aborted') }
  const result = {
    oneOf: Object.values(mapping).map(($ref) => ({ $ref })),
    discriminator: { propertyName: 'status', mapping },
  }
  return {
    operationId: program.name,
    tags: [moduleName],
    summary: formatSignature(program),
    ...(program.doc !== '' && { description: program.doc }),
    parameters: [
      { name: 'Idempotency-Key', in: 'header', schema: IDEMPOTENCY['idempotency-key'] },
      { name: 'timeoutMs', in: 'query', schema: TIMEOUT.timeoutMs },
    ],
    requestBody: {
      required: !program.parameters.every(isOmittable),
      content: json({ $ref: reference(requestName(program)) }),
    },
    responses: {
      200: { description: 'The program committed or aborted.', content: json(result) },
      ...(program.canWrite && uniqueIndexes.length > 0 && { 409: { description: conflict, content } }),
      default: { description: 'The call failed.', content },
    },
  }
}

function requestName({ name }: ExportedProgram): string {
  return `${name}Request`
}

function committedName({ name }: ExportedProgram): string {
  return `${name}Committed`
}

function committedSchema({ result }: ExportedProgram, use: Use): object {
  const { revision, complete } = RESULT.properties
  const value = {
    ...(result !== null && schemaOf({ kind: 'optional', of: result }, use)),
    description: 'The return value. It is null if `complete` is false.',
  }
  return object({ status: literal('committed'), revision, value }, { complete })
}

/** How a type is used in the document. */
interface Use {
  /** Whether records reject undeclared fields. */
  readonly isClosed: boolean
  /** Whether the fields with a default are optional. */
  readonly isInput: boolean
  /** The name that a schema at this place would get. */
  readonly name: string
  /** Adds a type to the document's schemas, and returns the reference. */
  readonly refer: (type: Type, use: Use) => string
}

function schemaOf(type: Type, use: Use): object {
  if (type.name !== undefined) return { $ref: use.refer(type, use) }
  switch (type.kind) {
    case 'union':
      return { type: 'string', enum: type.values }
    case 'any':
      return {}
    case 'string':
      return { type: 'string' }
    case 'int':
      return { type: 'integer', format: 'int64' }
    case 'float':
      return { type: 'number', format: 'double' }
    case 'bool':
      return { type: 'boolean' }
    case 'bytes':
      return object({ $bytes: { type: 'string', contentEncoding: 'base64' } })
    case 'list':
      return { type: 'array', items: schemaOf(type.of, use) }
    case 'map':
      return { type: 'object', additionalProperties: schemaOf(type.of, use) }
    case 'record':
      return type.variants ? unionSchema(type.variants, use) : recordSchema(type.fields, use)
    case 'optional': {
      const schema = schemaOf(type.of, use)
      if ('$ref' in schema || 'enum' in schema || 'oneOf' in schema) return { anyOf: [schema, { type: 'null' }] }
      return 'type' in schema && typeof schema.type === 'string' ? { ...schema, type: [schema.type, 'null'] } : schema
    }
  }
}

/** A discriminator can only refer to schemas that have a name. */
function unionSchema({ tag, members }: NonNullable<RecordType['variants']>, use: Use): object {
  const variants = members.map((member) => {
    const values = tagsOf(member, tag)
    return { values, $ref: use.refer(member, inside(use, values[0] ?? '')) }
  })
  const mapping = Object.fromEntries(variants.flatMap(({ values, $ref }) => values.map((value) => [value, $ref])))
  return { oneOf: variants.map(({ $ref }) => ({ $ref })), discriminator: { propertyName: tag, mapping } }
}

function inside(use: Use, part: string): Use {
  const words = part.match(/[A-Za-z0-9]+/g) ?? []
  return { ...use, name: use.name + words.map((word) => word.charAt(0).toUpperCase() + word.slice(1)).join('') }
}

/** A record's field of type `any` may be absent, but a parameter of that type must be passed. */
function recordSchema(fields: readonly Field[], use: Use, areParameters = false): object {
  const propertyOf = ({ name, type, defaultText, doc }: Field) => ({
    ...described(schemaOf(type, inside(use, name)), doc),
    ...(use.isInput && defaultText && { default: JSON.parse(defaultText) }),
  })
  return {
    type: 'object',
    required: fields
      .filter((field) => (use.isInput ? !isOmittable(field) : field.type.kind !== 'optional'))
      .filter(({ type }) => type.kind !== 'any' || areParameters)
      .map(({ name }) => name),
    properties: Object.fromEntries(fields.map((field) => [field.name, propertyOf(field)])),
    ...(use.isClosed && { additionalProperties: false }),
  }
}

function described(schema: object, doc = ''): object {
  return doc === '' ? schema : { ...schema, description: doc }
}

function literal(value: string): object {
  return { type: 'string', enum: [value] }
}

function reference(schemaName: string): string {
  return `#/components/schemas/${schemaName}`
}
