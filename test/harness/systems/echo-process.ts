#!/usr/bin/env node
import { fdatasyncSync, mkdtempSync, openSync, rmSync, writeSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** An echo server that syncs a small write to disk before each reply. Prints its port, and exits when stdin closes. */
const folder = mkdtempSync(join(tmpdir(), 'decree-perseus-echo-'))
const file = openSync(join(folder, 'written'), 'w')
rmSync(folder, { recursive: true })
const block = Buffer.alloc(4_096)

const server = createServer((socket) => {
  socket.setNoDelay(true)
  socket.on('error', () => socket.destroy())
  socket.on('data', (bytes) => {
    writeSync(file, block, 0, block.length, 0)
    fdatasyncSync(file)
    socket.write(bytes)
  })
})
server.listen(0, '127.0.0.1', () => process.stdout.write(`${(server.address() as AddressInfo).port}\n`))
process.stdin.on('end', () => process.exit(0)).resume()
