import { readFileSync } from 'node:fs'
import type { Readable } from 'node:stream'
import { buffer as readAll } from 'node:stream/consumers'
import { type DecodedText, decodeText } from '../../proto/util/decode-text.ts'
import { reasonOf } from '../../proto/util/reason.ts'
import { UsageError } from './usage.ts'

/**
 * Reads a text file. `encoding` (default UTF-8) applies if the file has no byte-order mark. Throws `UsageError` if the
 * file cannot be read or decoded.
 */
export function readText(file: string, encoding?: string): DecodedText {
  let bytes: Uint8Array
  try {
    bytes = readFileSync(file)
  } catch (error) {
    throw new UsageError(`${file} cannot be read: ${reasonOf(error)}`)
  }
  return withDecodeErrors(file, () => decodeText(bytes, encoding))
}

/** Reads all of standard input as text. `encoding` (default UTF-8) applies if the input has no byte-order mark. */
export async function readInput(stdin: Readable, encoding?: string): Promise<string> {
  const bytes = await readAll(stdin)
  return withDecodeErrors('standard input', () => decodeText(bytes, encoding)).text
}

/** Returns the standard name of an encoding. Throws `UsageError` if the encoding is not supported. */
export function parseEncoding(name: string): string {
  try {
    return new TextDecoder(name).encoding
  } catch {
    throw new UsageError(
      `--encoding takes a name such as windows-1252, shift_jis or utf-16le, not ${JSON.stringify(name)}.`,
    )
  }
}

/**
 * Throws `UsageError` if text from the command line or the prompt contains U+FFFD. Node.js replaces invalid UTF-8 with
 * that character, so the text is probably corrupted and should not be stored. `from` identifies the input in the error
 * message.
 */
export function checkArgument(text: string, from: string): string {
  if (!text.includes('\ufffd')) return text
  const remedy = 'use a UTF-8 terminal, or a file with --encoding; if U+FFFD is meant, write \\ufffd'
  throw new UsageError(`${from} has characters that are not UTF-8; ${remedy}.`)
}

/** Runs `act`, which decodes the file `name`. If decoding fails, throws a `UsageError` that suggests a remedy. */
export function withDecodeErrors<T>(name: string, act: () => T): T {
  try {
    return act()
  } catch (error) {
    const reason = reasonOf(error)
    const remedy = 'save it as UTF-8, or specify its encoding, as in --encoding windows-1252'
    throw new UsageError(`${name} ${reason}; ${remedy}.`)
  }
}
