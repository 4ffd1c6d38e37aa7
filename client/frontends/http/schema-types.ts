import type {
  FastifyBaseLogger,
  FastifyInstance,
  FastifyTypeProvider,
  RawReplyDefaultExpression,
  RawRequestDefaultExpression,
  RawServerDefault,
} from 'fastify'
import type { ServingLog } from '../../../proto/wire/frontend-options.ts'
import type { Parsed } from '../../json/value.ts'
import type { SessionPool } from '../shared/session-pool.ts'
import type { HttpLimits } from './limits.ts'
import type { EventStreams } from './streams.ts'

/** A Fastify instance that infers request types from route schemas. */
export type Api = FastifyInstance<
  RawServerDefault,
  RawRequestDefaultExpression,
  RawReplyDefaultExpression,
  FastifyBaseLogger,
  SchemaTypes
>

export interface SchemaTypes extends FastifyTypeProvider {
  readonly validator: FromSchema<this['schema']>
}

/** The type that a schema describes. Supports only the features that the request schemas use. */
export type FromSchema<Schema> = Schema extends { readonly properties: infer Properties }
  ? Members<Properties, Schema> | (Schema extends { readonly type: readonly ['object', 'null'] } ? null : never)
  : Schema extends { readonly type: 'array'; readonly items: infer Items }
    ? readonly FromSchema<Items>[]
    : Schema extends { readonly type: readonly (infer Name)[] | infer Name }
      ? Simple[Name & keyof Simple]
      : Parsed | undefined

interface Simple {
  readonly string: string
  readonly integer: number
  readonly boolean: boolean
  readonly null: null
  readonly object: { readonly [name: string]: Parsed }
}

type Members<Properties, Schema> = {
  readonly [Name in keyof Properties as Name extends RequiredNames<Properties, Schema> ? Name : never]: FromSchema<
    Properties[Name]
  >
} & {
  readonly [Name in keyof Properties as Name extends RequiredNames<Properties, Schema> ? never : Name]?: FromSchema<
    Properties[Name]
  >
}

/** The names of the properties that are always present, because they are required or have a default. */
type RequiredNames<Properties, Schema> =
  | (Schema extends { readonly required: readonly (infer Name)[] } ? Name : never)
  | {
      [Name in keyof Properties]: Properties[Name] extends { readonly default: unknown } ? Name : never
    }[keyof Properties]

/** What the HTTP routes share. */
export interface HttpContext {
  readonly limits: HttpLimits
  readonly log: ServingLog
  readonly streams: EventStreams
}

/** Adds routes to the API. The route handlers use `sessions` to call the cluster. */
export type AddRoutes = (app: Api, sessions: SessionPool, context: HttpContext) => void
