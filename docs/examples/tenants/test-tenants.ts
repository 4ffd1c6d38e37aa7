import { startCluster } from 'decree/local'

const cluster = await startCluster({ nodes: 1 })
await cluster.modules.deploy(`module visits;
key views("views", tenant: string, path: string): int;
export program add(path: string): int {
  tenant = caller() ?? abort "no_token";
  put views(tenant, path) get views(tenant, path) + 1;
  return get views(tenant, path);
}`)
await cluster.tokens.add({ name: 'ops', admin: true })
for (const name of ['north', 'south']) {
  const { secret } = await cluster.tokens.add({ name, call: ['visits.*'] })
  const db = await cluster.connect({ token: secret })
  const { value } = await db.call('visits.add', { path: 'home' })
  console.log(name, value, await db.get('views/north/home').catch(({ code }) => code))
}
await cluster.close()
