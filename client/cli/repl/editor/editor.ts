import { signatureOf } from '../../../../lang/tools/help.ts'
import type { SelectedModule } from '../../../../lang/tools/selected-module.ts'
import { reasonOf } from '../../../../proto/util/reason.ts'
import type { InputStream, OutputStream } from '../../shared-options.ts'
import { parseReplCommand } from '../commands.ts'
import { complete, functionAt } from '../completion.ts'
import { History, historyFile } from '../history.ts'
import { findUnclosedConstruct } from '../open.ts'
import { completedInput, type Reader, type ReplInput, splitLastLine } from '../reader.ts'
import { Draft } from './draft.ts'
import { editExternally } from './external.ts'
import { Keyboard, type Keystroke } from './keyboard.ts'
import { Search } from './search.ts'
import { View } from './view.ts'

interface EditorOptions {
  readonly input: InputStream
  readonly output: OutputStream
  /** Returns the sorted list of database keys to offer for tab completion. */
  readonly keys: () => readonly string[]
  readonly module?: () => SelectedModule | undefined
  /** Called on Ctrl-C to interrupt the running request. Returns false if there was nothing to interrupt. */
  readonly interrupt: () => boolean
  /** Called when Ctrl-C discards the text being edited. */
  readonly abandon: () => void
}

/** A multi-line terminal editor for the REPL. Every line of a program stays editable until the program is sent. */
export class Editor implements Reader {
  readonly #options: EditorOptions
  readonly #history = new History(historyFile())
  readonly #draft = new Draft()
  readonly #keyboard: Keyboard
  readonly #view: View
  #search: Search | undefined
  /** A message shown below the input until the next keystroke. */
  #hint = ''

  constructor(options: EditorOptions) {
    this.#options = options
    this.#keyboard = new Keyboard(options.input, options.output, options.interrupt)
    this.#view = new View(options.output)
  }

  async next(): Promise<ReplInput | undefined> {
    const { output } = this.#options
    const draw = () => this.#view.draw(this.#draft, this.#search?.hint ?? this.#hint)
    for (;;) {
      output.on('resize', draw)
      const keystroke = await this.#keyboard.next(draw)
      output.off('resize', draw)
      this.#hint = ''
      if (keystroke === undefined || this.#isEndOfInput(keystroke)) {
        this.#finish()
        return undefined
      }
      if (this.#pressInSearch(keystroke)) continue
      const isOnLastLine = this.#draft.lineEnd === this.#draft.text.length
      if (keystroke.name === 'alt-return' || (keystroke.name === 'return' && isOnLastLine)) {
        const typed = await this.#enter(keystroke.name === 'alt-return')
        if (typed !== undefined) return typed
      } else await this.#press(keystroke)
    }
  }

  end(): void {
    this.#keyboard.end()
  }

  close(): void {
    this.#keyboard.close()
  }

  /** Whether the keystroke signals end of input, that is, Ctrl-D on an empty last line. */
  #isEndOfInput({ name }: Keystroke): boolean {
    return name === 'ctrl-d' && this.#draft.lineStart === this.#draft.text.length
  }

  /** Passes the keystroke to the active history search, if any. Returns true if the search consumed it. */
  #pressInSearch(keystroke: Keystroke): boolean {
    const state = this.#search?.press(keystroke) ?? 'accepted'
    if (state !== 'searching') this.#search = undefined
    return state !== 'accepted'
  }

  async #press({ name, text, key }: Keystroke): Promise<void> {
    const draft = this.#draft
    switch (name) {
      case 'return':
        return draft.insert('\n')
      case 'up':
        return this.#move(-1)
      case 'down':
        return this.#move(1)
      case 'tab':
        return this.#complete()
      case 'ctrl-r':
        this.#search = new Search(this.#history.entries, draft)
        return
      case 'ctrl-c':
        this.#options.abandon()
        if (draft.text === '') this.#hint = 'use .quit or Ctrl-D to exit'
        return this.#finish('^C')
      case 'ctrl-d':
        return draft.press('delete', '', { name: 'delete' })
      case 'ctrl-l':
        return this.#view.clearScreen()
      case 'ctrl-z':
        this.#view.finish(draft.text)
        // Suspend the whole process group, as the terminal would. Suspending only this process is not enough if the
        // shell is waiting for a parent process such as npm.
        await this.#keyboard.withNormalMode(() => process.kill(0, 'SIGTSTP'))
        return
      default:
        return draft.press(name, text, key)
    }
  }

  /**
   * Handles Enter: returns the input if it is complete, and otherwise starts a new line. Set `isForced` to submit a
   * program without waiting for the empty line that normally completes it.
   */
  async #enter(isForced: boolean): Promise<ReplInput | undefined> {
    const { text } = this.#draft
    const [above, line] = splitLastLine(text)
    const [first = '', ...others] = text.split('\n')
    const command = parseReplCommand(first)
    if (text.trim() === '') this.#finish()
    else if (line.trim() === '.edit' || command?.name === '.edit') await this.#edit(command ? '' : above)
    else if (command?.rest && (command.name === '.explain' || findUnclosedConstruct(command.rest))) {
      // A command such as `.explain` can take a multi-line program, so treat the whole text as one command. Otherwise
      // the remaining lines would run as a separate program.
      this.#finish()
      return { command: parseReplCommand(text) ?? command }
    } else if (command !== undefined) {
      // If more lines were pasted after the command, leave them at the next prompt.
      this.#draft.set(first)
      this.#finish()
      this.#draft.set(others.join('\n'))
      return { command }
    } else {
      const typed = (await completedInput(text, true)) ?? (isForced ? { program: text } : undefined)
      if (typed !== undefined) {
        this.#finish()
        return typed
      }
      if (line.trim() === '')
        this.#hint = `${findUnclosedConstruct(above)} is not closed yet; Ctrl-C abandons the program`
      else if (parseReplCommand(line)) this.#hint = 'this line was added to your program; Ctrl-C abandons the program'
      this.#draft.set(`${text}\n`)
    }
    return undefined
  }

  /** Finishes the current input: leaves it on the screen, adds it to the history, and starts an empty draft. */
  #finish(mark = ''): void {
    this.#view.finish(this.#draft.text + mark)
    this.#history.add(this.#draft.text.trimEnd())
    this.#draft.reset()
  }

  #move(step: -1 | 1): void {
    if (this.#draft.moveLine(step)) return
    const recalled = this.#history.recall(this.#draft.text, -step)
    if (recalled !== undefined) this.#draft.set(recalled)
  }

  /**
   * Opens the unfinished program in an external editor. If nothing has been typed, opens the previous program instead.
   * The edited text becomes the draft and is not sent automatically.
   */
  async #edit(unfinished: string): Promise<void> {
    const program = unfinished || (this.#history.entries.find((entry) => parseReplCommand(entry) === undefined) ?? '')
    this.#view.finish(this.#draft.text)
    try {
      const edited = await this.#keyboard.withNormalMode(() => editExternally(program))
      this.#draft.set(edited && `${edited}\n`)
      this.#hint = edited && 'Enter sends the program; Ctrl-C abandons it'
    } catch (error) {
      this.#options.output.write(`error: ${reasonOf(error)}\n`)
      this.#draft.set(unfinished && `${unfinished}\n`)
    }
  }

  /**
   * Handles Tab: inserts the common prefix of the completion candidates. Then lists the candidates, or shows the
   * signature of the function at the cursor.
   */
  #complete(): void {
    const draft = this.#draft
    const { text, cursor, lineStart } = draft
    const line = text.slice(lineStart, cursor)
    if (lineStart > 0 && line.trim() === '') return draft.insert('  ')
    const [candidates, replaced] = complete(line, {
      before: text.slice(0, lineStart),
      keys: this.#options.keys(),
      module: this.#options.module?.(),
    })
    const common = commonPrefix(candidates)
    if (common.length > replaced.length) draft.insert(common, cursor - replaced.length)
    const signature = signatureOf(functionAt(draft.text.slice(0, draft.cursor)) ?? '')
    this.#hint = candidates.length > 1 ? candidates.join('  ') : (signature ?? '')
  }
}

function commonPrefix([first = '', ...others]: readonly string[]): string {
  let prefix = ''
  for (const character of first) {
    if (!others.every((other) => other.startsWith(character, prefix.length))) break
    prefix += character
  }
  return prefix
}
