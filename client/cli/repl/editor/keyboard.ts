import { emitKeypressEvents, type Key } from 'node:readline'
import type { InputStream, OutputStream } from '../../shared-options.ts'

/** A single key press, or an entire block of pasted text. */
export interface Keystroke {
  /** The key's name, such as `up`, `ctrl-r` or `alt-return`. */
  readonly name: string
  /** The text to insert; empty for control keys. */
  readonly text: string
  readonly key: Key
}

const SYNONYMS: Readonly<Record<string, string>> = {
  enter: 'return',
  'alt-enter': 'alt-return',
  'alt-escape': 'escape',
  'ctrl-p': 'up',
  'ctrl-n': 'down',
  'ctrl-b': 'left',
  'ctrl-f': 'right',
  '\x1f': 'undo',
}

/** Reads keystrokes from a terminal in raw mode. Keys that are typed while a program runs are queued. */
export class Keyboard {
  readonly #input: InputStream
  readonly #output: OutputStream
  readonly #interrupt: () => boolean
  readonly #queue: Keystroke[] = []
  /** The pasted text received so far, or undefined if no paste is in progress. */
  #paste: string | undefined
  #previous = ''
  #hasEnded = false
  #wake = () => {}

  /** `interrupt` is called on Ctrl-C. If it returns true, the Ctrl-C and all queued keystrokes are discarded. */
  constructor(input: InputStream, output: OutputStream, interrupt: () => boolean) {
    this.#input = input
    this.#output = output
    this.#interrupt = interrupt
    emitKeypressEvents(input)
    input.on('keypress', this.#onKey).on('end', this.end).on('error', this.end)
    this.#capture(true)
  }

  /** Returns the next keystroke, or undefined at the end of input. Calls `onIdle` before it waits. */
  async next(onIdle: () => void): Promise<Keystroke | undefined> {
    if (this.#queue.length === 0 && !this.#hasEnded) {
      onIdle()
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    }
    return this.#queue.shift()
  }

  /** Takes the terminal out of raw mode while `act` runs, so that another process can use the terminal. */
  async withNormalMode<T>(act: () => T): Promise<Awaited<T>> {
    this.#capture(false)
    try {
      return await act()
    } finally {
      this.#capture(true)
    }
  }

  readonly end = (): void => {
    this.#hasEnded = true
    this.#wake()
  }

  close(): void {
    this.#capture(false)
    this.#input.off('keypress', this.#onKey).off('end', this.end).off('error', this.end)
  }

  #capture(isOn: boolean): void {
    this.#input.setRawMode?.(isOn)
    // Toggle bracketed paste mode. In this mode the terminal marks pasted text, so that pasted line breaks and tabs are
    // not mistaken for Enter and Tab.
    this.#output.write(isOn ? '\x1b[?2004h' : '\x1b[?2004l')
    if (isOn) this.#input.resume()
    else this.#input.pause()
  }

  readonly #onKey = (_text: unknown, key: Key): void => {
    const { sequence = '' } = key
    const isCrLf = this.#previous === '\r' && sequence === '\n'
    this.#previous = sequence
    if (isCrLf) return
    const name = `${key.ctrl ? 'ctrl-' : key.meta ? 'alt-' : ''}${key.name ?? sequence}`
    if (name === 'paste-start') this.#paste ??= ''
    else if (name === 'paste-end') this.#push({ name, text: this.#paste ?? '', key })
    // Handle Ctrl-C even during a paste, so that the user can recover if the end-of-paste marker is lost.
    else if (this.#paste !== undefined && name !== 'ctrl-c') this.#paste += sequence.replace('\r', '\n')
    else if (name === 'ctrl-c' && this.#interrupt()) this.#queue.length = 0
    else this.#push({ name: SYNONYMS[name] ?? name, text: /\p{Cc}/u.test(sequence) ? '' : sequence, key })
  }

  #push(keystroke: Keystroke): void {
    this.#paste = undefined
    this.#queue.push(keystroke)
    this.#wake()
  }
}
