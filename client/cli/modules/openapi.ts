import type { Field, Type } from '../../../lang/ast.ts'
import type { ExportedProgram, Module } from '../../../lang/module/module.ts'
import { formatSignature } from '../../../lang/module/signature.ts'
import { IDEMPOTENCY, json, object, PROBLEM, RESULT, TIMEOUT } from '../../frontends/http/schemas.ts'

/** Generates an OpenAPI 3.1 document that describes how to call a module's exported programs over HTTP. */
export function openApiOf({ name, doc, programs }: Module): object {
  const { $id, ...problem } = PROBLEM
  return {
    openapi: '3.1.0',
    info: { title: name, version: '1', ...(doc !== '' && { description: doc }) },
    servers: [{ url: 'http://127.0.0.1:8080', description: 'Any node that runs with --http.' }],
    security: [{}, { token: [] }],
    paths: Object.fromEntries(
      programs.map((program) => [`/v1/call/${name}.${program.name}`, { post: operationOf(name, program) }]),
    ),
    components: {
      securitySchemes: { token: { type: 'http', scheme: 'bearer' } },
      schemas: {
        ...Object.fromEntries(programs.map((program) => [committedName(program), committedSchema(program)])),
        Aborted: object({ status: literal('aborted'), value: { description: 'The value of `abort`.' } }),
        [$id]: problem,
      },
    },
  }
}

function operationOf(moduleName: string, program: ExportedProgram): object {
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
      content: json(recordSchema(program.parameters, 'argument', true)),
    },
    responses: {
      200: { description: 'The program committed or aborted.', content: json(result) },
      default: {
        description: 'The call failed.',
        content: { 'application/problem+json': { schema: { $ref: reference(PROBLEM.$id) } } },
      },
    },
  }
}

function committedName({ name }: ExportedProgram): string {
  return `${name}Committed`
}

function committedSchema({ result }: ExportedProgram): object {
  const { revision, complete } = RESULT.properties
  const value = {
    ...(result !== null && schemaOf({ kind: 'optional', of: result }, 'result')),
    description: 'The return value. It is null if `complete` is false.',
  }
  return object({ status: literal('committed'), revision, value }, { complete })
}

/** Whether a type describes an argument or a result. Undeclared record fields are allowed only in results. */
type Use = 'argument' | 'result'

function schemaOf(type: Type, use: Use): object {
  switch (type.kind) {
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
    ...(use === 'argument' && { additionalProperties: false }),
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
