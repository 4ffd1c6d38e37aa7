import {
  ACK,
  CONTINUATION,
  ENABLE_PUSH,
  FLOW_CONTROL_ERROR,
  FRAME_SIZE_ERROR,
  GOAWAY,
  INITIAL_WINDOW_SIZE,
  MAX_FRAME_SIZE,
  PAYLOAD_BYTES_MAX,
  PING,
  PRIORITY_FRAME,
  RST_STREAM,
  SETTINGS,
  UINT31_MAX,
  Violation,
  WINDOW_UPDATE,
} from './frames.ts'
import type { Field } from './header-table.ts'

// The rules of RFC 9113 that do not depend on the state of a connection.

const FIXED_SIZES: { readonly [type: number]: number } = {
  [PRIORITY_FRAME]: 5,
  [RST_STREAM]: 4,
  [PING]: 8,
  [WINDOW_UPDATE]: 4,
}

/** Throws a `Violation` if a frame's stream id or payload size is invalid for its type (section 6). */
export function checkFrame(type: number, flags: number, id: number, size: number): void {
  if (type > CONTINUATION) return
  const isForConnection = type === SETTINGS || type === PING || type === GOAWAY
  if (type !== WINDOW_UPDATE && isForConnection !== (id === 0)) throw new Violation('a frame on the wrong stream')
  let isValid = size === (FIXED_SIZES[type] ?? size)
  if (type === SETTINGS) isValid = flags & ACK ? size === 0 : size % 6 === 0
  if (type === GOAWAY) isValid = size >= 8
  if (!isValid) throw new Violation('a frame of the wrong size', FRAME_SIZE_ERROR)
}

/** Throws a `Violation` if a setting is out of range (section 6.5.2). */
export function checkSetting(id: number, value: number): void {
  if (id === INITIAL_WINDOW_SIZE) checkWindow(value)
  if ((id === ENABLE_PUSH && value > 1) || (id === MAX_FRAME_SIZE && (value < PAYLOAD_BYTES_MAX || value >= 2 ** 24))) {
    throw new Violation('a setting that is out of range')
  }
}

/** Throws a `Violation` if a flow-control window has overflowed (section 6.9.1). */
export function checkWindow(bytes: number): void {
  if (bytes > UINT31_MAX) throw new Violation('a window that is too large', FLOW_CONTROL_ERROR)
}

const REQUIRED_FIELDS = [':method', ':scheme', ':path']
const CONNECTION_FIELDS = new Set(['connection', 'keep-alive', 'proxy-connection', 'transfer-encoding', 'upgrade'])

/**
 * Whether a request's headers are well-formed (sections 8.2 and 8.3). `:authority` need not be a host name, because
 * some of etcd's clients put a list of endpoints there.
 */
export function isValidRequest(fields: readonly Field[]): boolean {
  const pseudo = new Map<string, string>()
  for (const [name, value] of fields) {
    if (name !== ':authority' && !REQUIRED_FIELDS.includes(name)) break
    if (pseudo.has(name) || FORBIDDEN_IN_VALUES.test(value)) return false
    pseudo.set(name, value)
  }
  return REQUIRED_FIELDS.every((name) => pseudo.get(name)) && fields.slice(pseudo.size).every(isRegularField)
}

/** Whether a field is valid after the pseudo-headers, or in trailers. */
export function isRegularField([name, value]: Field): boolean {
  if (name === 'te') return value === 'trailers'
  return REGULAR_NAME.test(name) && !CONNECTION_FIELDS.has(name) && !FORBIDDEN_IN_VALUES.test(value)
}

/** Visible ASCII characters, except for colons and uppercase letters. */
const REGULAR_NAME = /^[!-9;-@[-~]+$/
const FORBIDDEN_IN_VALUES = /[\0\r\n]/
