import { Argument, type Command, type Option } from 'commander'
import type { Define, Streams } from './shared-options.ts'

/** The hidden subcommand that a shell runs to request completions. Its arguments are the words up to the cursor. */
export const COMPLETE = '__complete'

/** The response that makes the shell complete file names. */
const FILES = ':files'

/**
 * The completion script for each shell. Each script asks the client for the candidates, so an installed script stays
 * correct after an upgrade.
 */
const SCRIPTS: Readonly<Record<string, string>> = {
  bash: `_decree_client() {
  local word description
  COMPREPLY=()
  while IFS=$'\\t' read -r word description; do
    if [[ $word == ${FILES} ]]; then compopt -o default 2>/dev/null; else COMPREPLY+=("$word"); fi
  done < <("$1" ${COMPLETE} "\${COMP_WORDS[@]:1:COMP_CWORD-1}" "$2" 2>/dev/null)
}
complete -F _decree_client decree-client`,

  zsh: `#compdef decree-client
_decree-client() {
  local -a lines
  lines=(\${(f)"$($words[1] ${COMPLETE} "\${(@)words[2,CURRENT-1]}" "$PREFIX" 2>/dev/null)"})
  compset -P '--*='
  if [[ $lines == ${FILES} ]]; then _files; return; fi
  lines=(\${lines/$'\\t'/:})
  _describe decree-client lines
}
if [[ $funcstack[1] == _decree-client ]]; then _decree-client; else compdef _decree-client decree-client; fi`,

  fish: `function __decree_client
  set -l words (commandline -opc)
  set -l word (commandline -ct | string unescape)
  set -l option (string match -r -- '^--[^=]*=' "$word")
  set -l lines ($words[1] ${COMPLETE} $words[2..] "$word" 2>/dev/null)
  if test "$lines" = ${FILES}
    set lines (__fish_complete_path (string replace -r -- '^--[^=]*=' '' "$word"))
  end
  string join \\n -- "$option"$lines
end
complete -c decree-client -f -a '(__decree_client)'`,
}

export function addCompletionCommand(define: Define, { stdout }: Streams): void {
  define('completion', 'prints the completion script for a shell', async (_given, [shell = '']) => {
    stdout.write(`${SCRIPTS[shell]}\n`)
    return 0
  }).addArgument(new Argument('<shell>', 'the shell').choices(Object.keys(SCRIPTS)))
}

/**
 * Returns the completions for the last argument, based on the command definitions. Each line contains one candidate,
 * optionally followed by a tab and a description.
 */
export function completeArguments(program: Command, args: readonly string[]): readonly string[] {
  const words = rejoin(args).flatMap((word) => /^(--[^=]+)=(.*)$/s.exec(word)?.slice(1) ?? word)
  const last = words.pop() ?? ''
  return candidatesAfter(program, words, last.startsWith('-')).filter((line) => line === FILES || line.startsWith(last))
}

/** Rejoins the words that Bash splits at `:`, `=` and `@`, such as addresses and `--name=value`. */
function rejoin(parts: readonly string[]): readonly string[] {
  const isSeparator = (part = '') => /^[:=@]+$/.test(part)
  const words: string[] = []
  for (const [index, part] of parts.entries()) {
    const previous = parts[index - 1] ?? ''
    // Bash drops the spaces too, so guess that an option is a separate word, as in `--server-ip ::1` or `user: --json`.
    const continues = isSeparator(part)
      ? part.startsWith('=') || !previous.startsWith('-')
      : isSeparator(previous) && !part.startsWith('-')
    words.push(continues ? (words.pop() ?? '') + part : part)
  }
  return words
}

function candidatesAfter(program: Command, words: readonly string[], wantsOption: boolean): readonly string[] {
  let command = program
  let pending: Option | undefined
  let position = 0
  for (const word of words) {
    const subcommand = command.commands.find((each) => each.name() === word)
    if (pending !== undefined) pending = undefined
    else if (word.startsWith('-')) {
      pending = optionsOf(command).find(({ long, short, required }) => required && [long, short].includes(word))
    } else if (command.commands.length === 0) position += 1
    else if (subcommand !== undefined && word !== 'help') command = subcommand
  }
  if (pending !== undefined) return valuesOf(pending, pending.flags)
  if (wantsOption) return optionsOf(command).map(({ long, description }) => `${long}\t${description}`)
  if (command.commands.length > 0) return command.commands.map((each) => `${each.name()}\t${each.description()}`)
  const argument = command.registeredArguments.find(({ variadic }, index) => index === position || variadic)
  return argument === undefined ? [] : valuesOf(argument, `<${argument.name()}>`)
}

function optionsOf(command: Command): readonly Option[] {
  const help = command.createHelp()
  return [...help.visibleOptions(command), ...help.visibleGlobalOptions(command)]
}

function valuesOf({ argChoices }: Option | Argument, usage: string): readonly string[] {
  return argChoices ?? (/<(files?|path|directory|from|to)>/.test(usage) ? [FILES] : [])
}
