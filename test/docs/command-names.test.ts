import { readdirSync, readFileSync } from 'node:fs'
import { expect, it } from 'vitest'

const COMMENT = /^\s*(\/?\*|\/\/)/
const SHORT_NAME = /(?<![\w-])client (--\w|(backup|cert|deploy|doctor|handoff|member|restore|status|token)\b)/

it.each(['client', 'node'])('messages in %s/ call the client by its installed name', (name) => {
  const directory = new URL(`../../${name}/`, import.meta.url)
  const lines = readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((file) => /(?<!\.test)\.tsx?$/.test(file))
    .flatMap((file) => readFileSync(new URL(file, directory), 'utf8').split('\n'))
  expect(lines.filter((line) => !COMMENT.test(line) && SHORT_NAME.test(line))).toEqual([])
})
