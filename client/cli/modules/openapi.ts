import type { Field, Type } from '../../../lang/ast.ts'
import type { ExportedProgram, Module } from '../../../lang/module/module.ts'
import { formatSignature } from '../../../lang/module/signature.ts'
import { IDEMPOTENCY, json, object, PROBLEM, RESULT, TIMEOUT } from '../../frontends/http/schemas.ts'
import { renaming } from './names.ts'

/** Generates an OpenAPI 3.1 document that describes how to call a module's exported programs over HTTP. */
export function openApiOf({ name, doc, types, indexes, programs, parts }: Module): object {
  const unique = indexes.filter(({ isUnique }) => isUnique).map((index) => `\`${name}.${index.name}\``)
  const { $id, ...problem } = PROBLEM
  const aborts = abortSchemas(parts)
  const ownNames = [...Object.keys(aborts), $id, ...programs.map(committedName), ...programs.map(requestName)]
  const renamed = renaming(types, ownNames)
  const mentioned = new Set<string>()
  const schemaName = (typeName: string) => {
    mentioned.add(typeName)
    return renamed(typeName)
  }
  // Named types are open even in arguments. Otherwise, a validating client would reject a result after a deployment
  // has added a field.
  const open = { schemaName, isClosed: false }
  const closed = { schemaName, isClosed: true }
  const programSchemas = programs.flatMap((program) => [
    [requestName(program), recordSchema(program.parameters, closed, true)],
    [committedName(program), committedSchema(program, open)],
  ])
  // A type comes after the types that it mentions, so one backward pass finds all that the programs expose.
  const typeSchemas = types.toReversed().flatMap((each) => {
    if (!mentioned.has(each.name)) return []
    return [[renamed(each.name), { ...schemaOf(each.type, open), ...(each.doc !== '' && { description: each.doc }) }]]
  })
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
      schemas: { ...Object.fromEntries([...typeSchemas.toReversed(), ...programSchemas]), ...aborts, [$id]: problem },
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
      required: program.parameters.some(isRequired),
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
  readonly schemaName: (typeName: string) => string
}

function schemaOf(type: Type, use: Use): object {
  if (type.name !== undefined) return { $ref: reference(use.schemaName(type.name)) }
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
      return recordSchema(type.fields, use)
    case 'optional': {
      const schema = schemaOf(type.of, use)
      if ('$ref' in schema || 'enum' in schema) return { anyOf: [schema, { type: 'null' }] }
      return 'type' in schema && typeof schema.type === 'string' ? { ...schema, type: [schema.type, 'null'] } : schema
    }
  }
}

/** A record's field of type `any` may be absent, but a parameter of that type must be passed. */
function recordSchema(fields: readonly Field[], use: Use, areParameters = false): object {
  return {
    type: 'object',
    required: fields
      .filter((field) => isRequired(field) && (field.type.kind !== 'any' || areParameters))
      .map(({ name }) => name),
    properties: Object.fromEntries(fields.map(({ name, type }) => [name, schemaOf(type, use)])),
    ...(use.isClosed && { additionalProperties: false }),
  }
}

function isRequired({ type }: Field): boolean {
  return type.kind !== 'optional'
}

function literal(value: string): object {
  return { type: 'string', enum: [value] }
}

function reference(schemaName: string): string {
  return `#/components/schemas/${schemaName}`
}
