import { spawn, spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'

/** All nodes listen on this port, each on its own IP address. */
const PORT = 50_051

/** A network namespace with one IP address. It is linked to the hub namespace, which acts as the router. */
export interface Namespace {
  /** Name of the namespace. */
  readonly name: string
  readonly ip: string
  /** The name of the hub's network interface that connects to this namespace. */
  readonly wire: string
}

/**
 * The network namespaces of a run: one per node, one for all clients, and a hub that routes traffic between them. The
 * namespaces have random names, and do not affect the host's network.
 */
export interface Star {
  readonly hub: string
  readonly nodes: readonly Namespace[]
  readonly clients: Namespace
}

/** Computes the namespace names and addresses for a star topology, without creating anything. */
export function starOf(name: string, size: number): Star {
  const place = (n: number): Namespace => ({ name: `${name}-${n}`, ip: `10.213.0.${n + 1}`, wire: `wire${n}` })
  return { hub: `${name}-hub`, nodes: Array.from({ length: size }, (_, n) => place(n + 1)), clients: place(0) }
}

export function addressOf({ ip }: Namespace): string {
  return `${ip}:${PORT}`
}

const HUB_IP = '10.213.0.254'

/** Checks whether this process may create network namespaces and links, by creating and removing a few. */
export function hasNamespaces(): boolean {
  const name = randomName()
  try {
    makeStar(starOf(name, 1))
    return true
  } catch {
    return false
  } finally {
    removeStar(starOf(name, 1))
  }
}

function randomName(): string {
  return `decree-${randomBytes(4).toString('hex')}`
}

/**
 * Creates the namespaces and their links. If this throws, the caller must still call `removeStar`, because some
 * namespaces may already exist.
 */
function makeStar(star: Star): void {
  ip(['netns', 'add', star.hub])
  runIpBatch(star.hub, ['link set lo up'])
  forwardPackets(star.hub)
  for (const { name, ip: own, wire } of [star.clients, ...star.nodes]) {
    ip(['netns', 'add', name])
    runIpBatch(star.hub, [
      `link add ${wire} type veth peer name wire netns ${name}`,
      `addr add ${HUB_IP}/32 dev ${wire}`,
      `link set ${wire} up`,
      `route add ${own} dev ${wire}`,
    ])
    runIpBatch(name, [
      'link set lo up',
      `addr add ${own}/32 dev wire`,
      'link set wire up',
      `route add ${HUB_IP} dev wire`,
      `route add default via ${HUB_IP} dev wire onlink`,
    ])
  }
}

/** Removes the namespaces in `star`, ignoring any that do not exist. This also removes their links. */
function removeStar(star: Star): void {
  for (const name of [...star.nodes, star.clients].map((place) => place.name).concat(star.hub)) {
    spawnSync('ip', ['netns', 'del', name])
  }
}

/** Runs several `ip` commands in a namespace, all in one process. */
export function runIpBatch(namespace: string, lines: readonly string[]): void {
  ip(['-n', namespace, '-batch', '-'], `${lines.join('\n')}\n`)
}

export function runTc(namespace: string, args: readonly string[]): void {
  run('tc', ['-n', namespace, ...args])
}

/** Returns the command-line prefix that starts a process in a network namespace. */
export function namespacePrefix(namespace: string): readonly string[] {
  return ['ip', 'netns', 'exec', namespace]
}

/**
 * Creates network namespaces for `size` nodes, reruns the current script in the clients' namespace, and always removes
 * the namespaces afterwards. Forwards signals to the child process and returns its exit status. If this process dies,
 * the child sees EOF on its standard input.
 */
export async function rerunInNamespaces(size: number, args: readonly string[], runMsMax: number): Promise<number> {
  const name = randomName()
  const star = starOf(name, size)
  try {
    makeStar(star)
    const [command = '', ...rest] = [...namespacePrefix(star.clients.name), process.execPath, ...process.execArgv]
    const child = spawn(command, [...rest, process.argv[1] ?? '', ...args, '--inside', name], {
      stdio: ['pipe', 'inherit', 'inherit'],
      detached: true,
    })
    const pass = () => child.kill('SIGTERM')
    const timer = setTimeout(() => child.kill('SIGKILL'), runMsMax)
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, pass)
    const status = await new Promise<number>((resolve) => {
      child.on('error', () => resolve(1))
      child.on('exit', (code) => resolve(code ?? 1))
    })
    clearTimeout(timer)
    return status
  } finally {
    removeStar(star)
  }
}

/** Enables IP forwarding inside the namespace. The host's setting is unaffected. */
function forwardPackets(namespace: string): void {
  const [command = '', ...args] = namespacePrefix(namespace)
  run(command, [...args, 'sh', '-c', 'echo 1 > /proc/sys/net/ipv4/ip_forward'])
}

function ip(args: readonly string[], input = ''): void {
  run('ip', args, input)
}

function run(command: string, args: readonly string[], input = ''): void {
  const { status, stderr, error } = spawnSync(command, args, { input, encoding: 'utf8' })
  if (status === 0) return
  throw new Error(`${command} ${args.join(' ')} failed: ${error?.message ?? stderr.trim()}`)
}
