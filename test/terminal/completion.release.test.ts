import { test } from 'vitest'
import { openTerminal } from './terminal.ts'

test.each([
  ['bash --norc', 'eval "$(decree-client completion bash)"'],
  ['zsh -f', 'autoload compinit; compinit -uD; source <(decree-client completion zsh)'],
  ['fish --no-config', 'set fish_autosuggestion_enabled 0; decree-client completion fish | source'],
])('%s completes commands, option values and file names', async (shell, install) => {
  const { type, shows, tmux } = await openTerminal(shell)
  await tmux('resize-window', '-x', '250')
  await shows(/\S/)
  await type(`${install}; touch users.csv 'my bank.decree'; echo ready\r`)
  await shows(/^ready\n./m)
  await type('decree-client --server-ip 127.0.0.1:1 imp\t--format=ts\tuse\t')
  await shows('decree-client --server-ip 127.0.0.1:1 import --format=tsv users.csv')
  await type('\x15decree-client deploy --server-ip 127.0.0.1:1 my\\ b\t')
  await shows('127.0.0.1:1 my\\ bank.decree')
  await type('\x15decree-client check "my b\t')
  await shows('check "my bank.decree')
})
