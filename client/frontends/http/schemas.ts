// Schemas shared by several routes. They are used to validate requests and to generate the API description.

/** The schema for any Decree value, in the same JSON format as the CLI's `--json` output. */
export const VALUE = {
  description:
    'Any JSON value except null. Ints have up to 64 bits; a number with `.` or an exponent is a float; `{"$bytes": "<base64>"}` is bytes.',
} as const

/** Builds an object schema. The properties in `members` are required, and those in `optional` may be omitted. */
export function object<const R extends object, const O extends object = Record<never, never>>(
  members: R,
  optional: O = {} as O,
) {
  const required = Object.keys(members) as (keyof R)[]
  return { type: 'object', required, properties: { ...members, ...optional } } as const
}

/** A schema for a request's optional query parameters or headers. */
export function optionalFields<const P extends object>(properties: P) {
  return { type: 'object', properties } as const
}

export function text(description: string) {
  return { type: 'string', description } as const
}

export const TEXT = { type: 'string' } as const
export const BOOLEAN = { type: 'boolean' } as const
export const INTEGER = { type: 'integer' } as const
const INT_64 = { type: 'integer', format: 'int64' } as const

export const REVISION = { ...INT_64, description: 'Increases with every write transaction.' } as const

const VERSION = { ...INT_64, description: 'The number of puts since the one that created the key.' } as const

export const ENTRY = {
  $id: 'Entry',
  ...object({ key: TEXT, value: VALUE, version: VERSION, revision: REVISION }),
} as const

export const LIST = {
  $id: 'List',
  ...object({
    entries: { type: 'array', items: { $ref: 'Entry#' }, description: 'Sorted by key.' },
    prefixes: {
      type: 'array',
      items: TEXT,
      description: 'With `delimiter`: the distinct common prefixes of the grouped keys, in order.',
    },
    next: { type: ['string', 'null'], description: 'Pass it as `after` for the next page. Null on the last page.' },
    revision: {
      ...REVISION,
      description:
        'The revision of the state that the page shows. If the nodes keep a history, pass it as `at` for the next page.',
    },
  }),
} as const

export const WRITTEN = {
  ...object({ revision: REVISION, warning: text('Present if an index does not apply to the entry.') }),
  required: ['revision'],
}

export const DELETED = object({
  revision: REVISION,
  existed: { ...BOOLEAN, description: 'Whether the key existed.' },
})

const FILE = { file: text('Present if the module is a directory.') }
const POSITION = object({ line: INTEGER, column: INTEGER }, FILE)

const NOTES = {
  type: 'array',
  description: 'Warnings about likely mistakes in the program. Absent if there are none.',
  items: object({ message: text('A human-readable explanation.'), position: POSITION }),
} as const

const LOGS = {
  type: 'array',
  description: "The output of the program's `log` statements. Absent if there is none.",
  items: object({ line: INTEGER, text: TEXT }, FILE),
} as const

const PROFILE = object({
  lines: { type: 'array', items: object({ line: INTEGER, cost: INTEGER }, FILE) },
  helpers: { type: 'array', items: object({ name: TEXT, calls: INTEGER, cost: INTEGER }) },
})

export const RESULT = {
  $id: 'Result',
  ...object(
    {
      status: { type: 'string', enum: ['committed', 'aborted'] },
      reads: { type: 'object', additionalProperties: true, description: 'Values before the transaction, by key.' },
      value: { description: 'The value of `return` or `abort`.' },
    },
    {
      revision: { ...REVISION, description: 'The revision after the transaction. Absent if it was aborted.' },
      complete: { ...BOOLEAN, description: 'False if the result was too large to be kept for a late retry.' },
      notes: NOTES,
      logs: LOGS,
      warning: text("Present if the program used more than half of its cost budget or of a scan's limit."),
    },
  ),
} as const

const DRY_RUN_ENTRY = {
  ...object({ value: { description: 'Any value.' } }, { expiresMs: { type: 'integer' }, owner: TEXT }),
  type: ['object', 'null'],
  description: 'Null if the key does not exist.',
} as const

export const DRY_RUN_RESULT = object(
  {
    status: { type: 'string', enum: ['dry_run', 'aborted'] },
    reads: RESULT.properties.reads,
    value: RESULT.properties.value,
  },
  {
    writes: { type: 'array', items: object({ key: TEXT, before: DRY_RUN_ENTRY, after: DRY_RUN_ENTRY }) },
    notes: NOTES,
    logs: LOGS,
    abortedAt: POSITION,
    profile: PROFILE,
    cost: { ...INTEGER, description: 'The cost units that the program used.' },
    warning: RESULT.properties.warning,
  },
)

/** The data of a watch event. */
export const CHANGES = {
  $id: 'Changes',
  ...object(
    {
      revision: { ...REVISION, description: 'Applying the changes produces the state as of this revision.' },
      changes: {
        type: 'array',
        description: 'At most one for each key.',
        items: object(
          { key: TEXT, value: { description: 'Null if the key was deleted.' }, version: VERSION, revision: REVISION },
          { previous: { description: 'The replaced value, if requested. Null for a new key, and absent if unknown.' } },
        ),
      },
      merged: { ...BOOLEAN, description: 'The latest states of keys that several transactions have changed.' },
      reset: { ...BOOLEAN, description: 'All entries with the prefix. Other keys do not exist.' },
      position: { ...TEXT, description: 'Names the revision and its cluster. Pass it as `after` to resume.' },
    },
    {
      first: { ...BOOLEAN, description: 'With `parts`: this part begins a batch, which replaces any unfinished one.' },
      last: { ...BOOLEAN, description: 'With `parts`: this part completes its batch.' },
    },
  ),
} as const

export const PROBLEM = {
  $id: 'Problem',
  ...object(
    {
      status: INTEGER,
      title: TEXT,
      code: text('See docs/reference/errors.md.'),
      detail: text('A human-readable explanation.'),
      outcome: { type: 'string', enum: ['none', 'unknown'], description: 'Whether the call may have taken effect.' },
      retryable: { ...BOOLEAN, description: 'Whether the same request may succeed later.' },
    },
    {
      retryAfterMs: INTEGER,
      subject: text('The name of the rejected parameter or exceeded limit, or `token`.'),
      indexHash: text('For `duplicate`, identifies the unique index by its definition.'),
      position: POSITION,
      notes: NOTES,
      profile: PROFILE,
      logs: LOGS,
      readable: {
        type: 'array',
        items: TEXT,
        description:
          'If the access token does not allow a key: prefixes of the keys that it may read; an empty prefix matches all keys.',
      },
      revision: {
        ...REVISION,
        description: 'For a failed precondition: the revision of the key; 0 if it does not exist.',
      },
    },
  ),
} as const

/** Descriptions of the route-specific error responses, keyed by HTTP status. */
const PROBLEMS = {
  404: 'There is no such key.',
  409: 'Another key has the same value in a unique index.',
  410: 'The revision of `at` is older than the history of the node.',
  412: 'The `If-Match` or `If-None-Match` condition failed.',
  422: 'The `Idempotency-Key` belongs to another request.',
} as const

/**
 * Builds a route's response schemas. `own` contains the route-specific responses. An error response is added for each
 * status in `problems`, along with a default error response.
 */
export function responses<T extends object>(own: T, problems: readonly `${keyof typeof PROBLEMS}`[] = []) {
  const content = { 'application/problem+json': { schema: { $ref: 'Problem#' } } }
  return {
    ...own,
    ...Object.fromEntries(problems.map((status) => [status, { description: PROBLEMS[status], content }])),
    default: { description: 'A problem.', content },
  }
}

/** Builds the OpenAPI `content` object for a JSON response. */
export function json(schema: object) {
  return { 'application/json': { schema } }
}

export const ETAG = { etag: text('The revision of the key, in double quotes.') } as const

/** A successful response with a JSON body. */
export function jsonResponse(description: string, schema: object) {
  return { description, content: json(schema) }
}

/** The `timeoutMs` query parameter, which limits how long a request waits for the cluster. */
export const TIMEOUT = {
  timeoutMs: { type: 'integer', minimum: 1, maximum: 600_000, default: 5_000, description: 'Deadline of the call.' },
} as const

export const PREFIX = {
  prefix: { type: 'string', default: '', description: 'Only keys that start with this.' },
} as const

/** The `at` query parameter, which selects the revision to read. */
export const AT = {
  at: { ...INT_64, minimum: 0, description: 'Read the state after this recent revision. Default: the current state.' },
} as const

/** The path parameter schema for routes that end with a key. */
export const KEY = object({ key: text('Percent-encoded. A `/` does not need to be encoded.') })

/** Like `KEY`, but for wildcard routes, which match keys that contain an unencoded `/`. */
export const WILDCARD_KEY = object({ '*': TEXT })

export const IDEMPOTENCY = {
  'idempotency-key': {
    type: 'string',
    minLength: 1,
    description: 'A retry with the same key within ten minutes receives the original response.',
  },
} as const
