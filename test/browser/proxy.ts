import { createServer, type RequestListener, request, type Server } from 'node:http'
import { request as requestOverTls } from 'node:https'
import { posix } from 'node:path'

/**
 * Creates a proxy that serves `target` under `/decree/`. It emulates nginx with `location /decree/ { proxy_pass
 * http://node/; }`. Like nginx, the proxy decodes the path, removes `..` and double slashes, and encodes the path
 * again. `keepsHost` emulates `proxy_set_header Host $http_host`.
 */
export function proxyTo(target: string, { keepsHost = true } = {}): Server {
  return createServer(forwardTo(target, keepsHost))
}

/** The request handler of `proxyTo`. `ca` is the authority of a target that uses TLS. */
export function forwardTo(target: string, keepsHost: boolean, ca?: Buffer): RequestListener {
  return (incoming, outgoing) => {
    const { pathname, search } = new URL(incoming.url ?? '', 'http://proxy')
    const path = posix.normalize(decodeURIComponent(pathname)).replace(/^\/decree/, '')
    const { method, headers } = incoming
    const host = keepsHost ? headers.host : new URL(target).host
    const options = { method, headers: { ...headers, host }, ca, servername: '' }
    const upstream = (ca ? requestOverTls : request)(new URL(encodeURI(path) + search, target), options, (response) => {
      outgoing.writeHead(response.statusCode ?? 502, response.headers)
      response.pipe(outgoing)
    })
    upstream.on('error', () => (outgoing.headersSent ? outgoing.destroy() : outgoing.writeHead(502).end()))
    outgoing.on('close', () => upstream.destroy())
    incoming.pipe(upstream)
  }
}
