import { once } from 'node:events'
import { Etcd3, EtcdLockFailedError, type IKeyValue, type Watcher } from 'etcd3'

/**
 * Exercises a server over gRPC with the npm `etcd3` client and prints the results. Usage: npm-etcd3.js ADDRESS:PORT,…
 */
const hosts = (process.argv[2] ?? '').split(',').map((address) => `http://${address}`)
const client = new Etcd3({ hosts })

function show(title: string, result: unknown): void {
  process.stdout.write(`${title}: ${JSON.stringify(result)}\n`)
}

function heading(title: string): void {
  process.stdout.write(`# ${title}\n`)
}

/** Converts an entry's key and value to strings. */
function readable({ key, value, ...rest }: IKeyValue) {
  return { key: key.toString(), value: value.toString(), ...rest }
}

heading('Keys')
await client.put('a/1').value('one')
await client.put('a/2').value(2)
await client.put('a/3').value(JSON.stringify({ three: 3 }))
await client.put('a/2').value(22)
show('previous', readable((await client.put('a/1').value('uno').getPrevious()) as IKeyValue))
show('get', await client.get('a/1'))
show('number', await client.get('a/2').number())
show('json', await client.get('a/3').json())
show('absent', await client.get('absent'))
show('exists', [await client.get('a/1').exists(), await client.get('absent').exists()])
show('prefix', await client.getAll().prefix('a/').strings())
show('keys', await client.getAll().prefix('a/').sort('Mod', 'Descend').limit(2).keys())
show('entries', (await client.getAll().prefix('a/').exec()).kvs.map(readable))
show('range', await client.getAll().inRange({ start: 'a/2', end: 'a/3' }).strings())
show('all', await client.getAll().keys())
show('count', await client.getAll().prefix('a/').count())
show('deleted', (await client.delete().key('a/1').getPrevious()).map(readable))
show(
  'deleted',
  await client
    .delete()
    .prefix('a/')
    .exec()
    .then(({ deleted }) => deleted),
)
const inside = client.namespace('space/')
await inside.put('key').value('in a namespace')
show('namespace', [await inside.getAll().strings(), await client.getAll().strings()])

heading('Transactions')
for (const value of ['first', 'second']) {
  const { succeeded, responses } = await client
    .if('t', 'Create', '==', 0)
    .then(client.put('t').value(value), client.get('t'))
    .else(client.get('t'))
    .commit()
  const found = responses.flatMap(({ response_range }) => response_range?.kvs ?? [])
  show(value, { succeeded, found: found.map(readable) })
}

heading('Software transactional memory')
// Write both keys in one transaction so that they share a revision. Otherwise, `stm()` would report a false conflict.
const fill = (from: number) =>
  client.if('none', 'Create', '==', 0).then(client.put('from').value(from), client.put('to').value(0)).commit()
await fill(10)
let attempts = 0
await client.stm().transact(async (tx) => {
  attempts += 1
  const from = (await tx.get('from').number()) ?? 0
  const to = (await tx.get('to').number()) ?? 0
  // Cause a conflict, which makes the client retry.
  if (attempts === 1) await fill(20)
  await tx.put('from').value(from - 5)
  await tx.put('to').value(to + 5)
})
show('after a conflict', { attempts, from: await client.get('from'), to: await client.get('to') })

heading('Watches')
/** Collects a watch's events until the key `end` is written. */
async function events(watcher: Watcher, end: string): Promise<string[]> {
  const seen: string[] = []
  watcher.on('delete', ({ key }) => seen.push(`delete ${key}`))
  await new Promise<void>((resolve) => {
    watcher.on('put', ({ key, value, version }) => {
      seen.push(`put ${key} ${value} version ${version}`)
      if (key.toString() === end) resolve()
    })
  })
  await watcher.cancel()
  return seen
}
const all = events(await client.watch().prefix('w/').create(), 'w/end')
const puts = events(await client.watch().prefix('w/').only('put').create(), 'w/end')
await client.put('w/1').value('one')
await client.put('other').value('x')
await client.put('w/1').value('uno')
await client.delete().key('w/1')
await client.put('w/end').value('')
show('all', await all)
show('puts', await puts)

heading('Leases')
const lease = client.lease(500, { autoKeepAlive: false })
await lease.put('l/1').value('one')
show('entry', (await client.getAll().prefix('l/').exec()).kvs.map(readable))
show('renewed', (await lease.keepaliveOnce()).TTL)
const granted = await lease.grant()
show(
  'listed',
  (await client.leaseClient.leaseLeases()).leases.some(({ ID }) => ID === granted),
)
await lease.revoke()
show('revoked', await client.get('l/1'))
const short = client.lease(2, { autoKeepAlive: false })
const gone = await client.watch().key('l/2').create()
await short.put('l/2').value('two')
const [deleted] = (await once(gone, 'delete')) as [IKeyValue]
show('expired', deleted.key.toString())
await gone.cancel()

heading('Locks')
const lock = await client.lock('lock').ttl(500).acquire()
const second = await client
  .lock('lock')
  .acquire()
  .catch((error: unknown) => error instanceof EtcdLockFailedError)
show('second attempt rejected', second)
await lock.release()
show('after its release', await client.lock('lock').do(() => 'acquired'))

heading('Elections')
const election = client.election('election', 500)
const first = await election.campaign('first').wait()
const observer = await election.observe()
show('leader', [await election.leader(), observer.leader()])
const successor = election.campaign('successor')
// Wait until the successor has registered as a candidate in the election.
await successor.getCampaignKey()
const proclaimed = once(observer, 'change')
await first.proclaim('first again')
show('proclaimed', await proclaimed)
const elected = successor.wait()
const changed = new Promise((resolve) => {
  observer.on('change', (leader) => {
    if (leader === 'successor') resolve(leader)
  })
})
await first.resign()
await elected
show('elected', await changed)
await observer.cancel()
await successor.resign()
show('leader', (await election.leader()) ?? null)

client.close()
heading('End')
// Exit explicitly, because the client leaves a 30-second timer running.
process.exit()
