import type { ServerResponse } from 'node:http'
import type { Problem } from './problem.ts'

/** The part of fastify's reply that requests also have which go around fastify. */
export interface Reply {
  readonly raw: ServerResponse
  code(status: number): Reply
  header(name: string, value: string | number): Reply
  type(contentType: string): Reply
  send(body?: string | Buffer): Reply
}

/** A browser must neither take a value for a page, nor show the console inside of another page. */
export const SAFETY_HEADERS = { 'x-content-type-options': 'nosniff', 'x-frame-options': 'DENY' } as const

/** Of all responses of the API, unless their handler says otherwise. */
export const API_HEADERS = { 'cache-control': 'no-store' } as const

/** Shorter bodies are never compressed. */
export const COMPRESSED_BYTES_MIN = 1_024

export function sendProblem(reply: Reply, problem: Problem): Reply {
  if (problem.status === 401) reply.header('www-authenticate', 'Bearer')
  if (problem.retryAfterMs !== undefined) reply.header('retry-after', Math.ceil(problem.retryAfterMs / 1_000))
  return reply.code(problem.status).type('application/problem+json').send(JSON.stringify(problem))
}
