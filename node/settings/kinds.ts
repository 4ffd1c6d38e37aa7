import { parseAddresses } from '../../proto/transport/address.ts'
import { parsePath } from '../../proto/util/path.ts'
import { parseSize } from '../../proto/util/size.ts'
import { usage } from './error.ts'

/** The JSON types that a settings file can use for a value. */
export type JsonType = 'string' | 'number' | 'boolean' | 'list of strings'

/**
 * A setting's type, which defines how values are described, parsed and validated. The same rules apply to flags,
 * environment variables and settings files.
 */
export interface Kind<T> {
  /** The value's placeholder in the help text, or null for a boolean flag that takes no value. */
  readonly argument: string | null
  /** The unit of the value that `read` returns. */
  readonly unit: string | null
  /** Describes the allowed values, such as "true or false". Error messages insert it after the word "use". */
  readonly range: string
  /** Whether the help text must list the allowed values, because they cannot be guessed. */
  readonly isClosed: boolean
  /** The JSON types accepted in a settings file. */
  readonly types: readonly JsonType[]
  /** Parses the value. For invalid input, either returns undefined or throws an Error that explains the problem. */
  readonly read: (texts: readonly string[]) => T | undefined
}

/** Default properties shared by most `Kind` definitions. */
const KIND_DEFAULTS = { unit: null, isClosed: false, types: ['string'] } as const

export const ADDRESS: Kind<string> = {
  ...KIND_DEFAULTS,
  argument: '<ip[:port]>',
  range: 'one address, ip or ip:port',
  read: (texts) => {
    const [address, more] = parseAddresses(texts)
    return more === undefined ? address : undefined
  },
}

/** An address that must include a port, for services that have no default port. */
export const ADDRESS_WITH_PORT: Kind<string> = {
  ...KIND_DEFAULTS,
  argument: '<ip:port>',
  range: 'one address with its port, as IP:PORT or HOST:PORT',
  read: (texts) => {
    const address = ADDRESS.read(texts)
    // `ADDRESS.read` fills in a missing port, so reject any address that it changed.
    return address === texts.join(' ').trim() ? address : undefined
  },
}

export const ADDRESSES: Kind<readonly string[]> = {
  ...KIND_DEFAULTS,
  argument: '<addresses...>',
  range: 'addresses, ip or ip:port, separated by spaces or commas',
  types: ['string', 'list of strings'],
  read: (texts) => {
    const addresses = parseAddresses(texts)
    return addresses.length === 0 ? undefined : addresses
  },
}

/** A list of web origins in the form that browsers send: `scheme://host[:port]`. Default ports must be omitted. */
export const ORIGINS: Kind<readonly string[]> = {
  ...KIND_DEFAULTS,
  argument: '<origins...>',
  range: 'origins such as https://ops.example.org, separated by spaces or commas',
  types: ['string', 'list of strings'],
  read: (texts) => {
    const origins = texts.flatMap((text) => text.split(/[\s,]+/)).filter((text) => text !== '')
    const areValid = origins.every(
      (text) => /^https?:/.test(text) && URL.canParse(text) && new URL(text).origin === text,
    )
    return origins.length > 0 && areValid ? origins : undefined
  },
}

export const PATH: Kind<string> = {
  ...KIND_DEFAULTS,
  argument: '<path>',
  range: 'a path',
  read: ([text = '']) => (text === '' ? undefined : parsePath(text)),
}

/** The pattern that a database URL's path must match, for each supported scheme. */
const STORE_URLS: Readonly<Record<string, RegExp>> = {
  'redis:': /^(\/\d*)?$/,
  'rediss:': /^(\/\d*)?$/,
  // In a PostgreSQL URL, the path is the database name.
  'postgres:': /^\/[^/]+$/,
  'postgresql:': /^\/[^/]+$/,
}

export function isPostgresUrl(url: string): boolean {
  return /^postgres(ql)?:/i.test(url)
}

/** A database URL. The URL may contain a password, so it never appears in error messages. */
export const STORE_URL: Kind<string> = {
  ...KIND_DEFAULTS,
  argument: '<url>',
  range: 'a URL such as redis://user:password@127.0.0.1:6379 or postgres://user:password@127.0.0.1:5432/database',
  read: ([text = '']) => {
    const url = URL.canParse(text) ? new URL(text) : null
    const isValid = url !== null && url.hostname !== '' && STORE_URLS[url.protocol]?.test(url.pathname) === true
    if (isValid && (isPostgresUrl(text) || url.search === '') && url.hash === '') return text
    throw new Error(`use ${STORE_URL.range}, with characters such as / and @ in the password encoded.`)
  },
}

export const SWITCH: Kind<boolean> = {
  ...KIND_DEFAULTS,
  argument: null,
  range: 'true or false',
  types: ['boolean'],
  read: ([text]) => (text === 'true' || text === '1' ? true : text === 'false' || text === '0' ? false : undefined),
}

/**
 * The minimum for size settings such as `--max-bytes`. Even a node that holds no keys can need nearly this much space
 * for its latest decrees.
 */
const SIZE_BYTES_MIN = 16 * 2 ** 20

/** A number of bytes: `10GiB`, `500MB`, or a bare number; `off` means infinity. */
export const SIZE_OR_OFF: Kind<number> = {
  ...KIND_DEFAULTS,
  argument: '<size|off>',
  unit: 'bytes',
  range: 'a size of 16MiB or more, such as 500MB or 10GiB, or off',
  types: ['string', 'number'],
  read: ([text = '']) => {
    if (text === 'off') return Number.POSITIVE_INFINITY
    const bytes = parseSize(text)
    return bytes !== undefined && bytes >= SIZE_BYTES_MIN ? bytes : undefined
  },
}

/** Creates a setting type that accepts exactly one of the given words. */
export function choice<T extends string>(...words: readonly T[]): Kind<T> {
  return {
    argument: '<word>',
    unit: null,
    range: words.join(', ').replace(/, ([^,]*)$/, ' or $1'),
    isClosed: true,
    types: ['string'],
    read: ([text]) => words.find((word) => word === text),
  }
}

/** Minimum and maximum for duration settings, in ms. The minimum is one tick of the consensus core's clock. */
const TIME_MS_MIN = 10
const TIME_MS_MAX = 3_600_000

/** A duration, parsed to milliseconds: `250ms`, `5s`, or a bare number of milliseconds. */
export const TIME: Kind<number> = {
  ...KIND_DEFAULTS,
  argument: '<time>',
  unit: 'ms',
  range: 'a time from 10ms to 3600s, such as 250ms or 5s',
  types: ['string', 'number'],
  read: ([text = '']) => {
    const match = /^(\d+(?:\.\d+)?)(ms|s)?$/.exec(text)
    const ms = match === null ? Number.NaN : Number(match[1]) * (match[2] === 's' ? 1_000 : 1)
    return ms >= TIME_MS_MIN && ms <= TIME_MS_MAX ? ms : undefined
  },
}

/** Like `TIME`, but also accepts `off`, which is parsed as 0. */
export const TIME_OR_OFF: Kind<number> = {
  ...TIME,
  argument: '<time|off>',
  range: `${TIME.range}, or off`,
  read: (texts) => (texts[0] === 'off' ? 0 : TIME.read(texts)),
}

/** Like `TIME_OR_OFF`, but also accepts `auto`. */
export const TIME_AUTO_OR_OFF: Kind<number | 'auto'> = {
  ...TIME,
  argument: '<time|auto|off>',
  range: `${TIME.range}, or auto or off`,
  read: (texts) => (texts[0] === 'auto' ? 'auto' : TIME_OR_OFF.read(texts)),
}

/**
 * Converts a setting's value to command-line arguments. The value comes from a settings file or from code. Throws a
 * UsageError if its type is wrong. `where` names the setting in the error message.
 */
export function toArguments(value: unknown, types: readonly JsonType[], where: string): readonly string[] {
  const type = typeOf(value)
  if (!types.some((each) => each === type)) {
    throw usage(`${where} must be ${types.map(withArticle).join(' or ')}, not ${withArticle(type)}.`)
  }
  return Array.isArray(value) ? value.map(String) : [String(value)]
}

function typeOf(value: unknown): string {
  if (value === null) return 'null'
  if (!Array.isArray(value)) return typeof value
  return value.every((item) => typeof item === 'string') ? ('list of strings' satisfies JsonType) : 'list'
}

function withArticle(type: string): string {
  if (type === 'null') return type
  return type === 'object' ? `an ${type}` : `a ${type}`
}
