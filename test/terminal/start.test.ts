import { randomInt } from 'node:crypto'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { quoteForShell } from '../../client/admin/command-lines.ts'
import { pages, ROOT } from '../docs/blocks.ts'
import { isTranscript, transcriptOf } from '../docs/transcript.ts'
import { openTerminal } from './terminal.ts'

test('the transcripts in docs/start.md appear on the screen exactly as documented', async () => {
  const port = String(randomInt(20_000, 32_000))
  const start = [process.execPath, join(ROOT, 'dist/client/start.js'), '--port', port, '--http', 'off']
  const { type, endsWith, shows } = await openTerminal(start.map(quoteForShell).join(' '))
  const transcripts = pages().flatMap(({ path, blocks }) =>
    path === 'docs/start.md' ? blocks.filter(isTranscript) : [],
  )
  expect(transcripts.at(-1)?.text).toContain('.start 2')
  await endsWith('>')
  for (const block of transcripts) {
    await type(transcriptOf(block).input)
    await endsWith(...block.text.replaceAll('50051', port).split('\n'), '>')
  }
  await type('.status\r.quit\r')
  await shows('3 of 3 nodes are up')
  await endsWith('exit status 0')
})
