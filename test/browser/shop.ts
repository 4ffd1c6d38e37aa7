import { type Database, program } from '../../client/index.ts'

/** Simulates an online shop to provide data and traffic for screenshots of the web console. */

const PEOPLE = ['Ada Lovelace', 'Alan Turing', 'Barbara Liskov', 'Grace Hopper', 'Leslie Lamport', 'Radia Perlman']
const REGIONS = ['ap', 'eu', 'us']

/** A program that writes 100 customers, numbered from `$first`, with three orders each. */
const CUSTOMERS = `
cities = ["London", "Lisbon", "Zürich", "Toronto", "Osaka", "Nairobi", "São Paulo"];
states = ["delivered", "shipped", "paid", "delivered", "pending", "delivered", "refunded"];
products = ["kettle", "teapot", "grinder", "mug", "scale"];
for n in range($first, $first + 100) {
  name = split($people[n % 6], " ")[0] + " " + split($people[n * n % 11 % 6], " ")[1];
  email = lower(replace(name, " ", ".")) + "@example.org";
  put $"customer/{1000 + n}" {name: name, email: email, city: cities[n % 7], newsletter: n % 3 == 0};
  for id in [10000 + n, 15000 + n, 20000 + n] {
    mix = id * id * 7919 % 7307;
    items = slice(products, mix % 5, mix % 5 + 1 + mix % 2);
    put $"order/{id}" {customer: name, city: cities[n % 7], status: states[mix % 7], total: round(9.95 + mix % 240, 2), items: items};
  }
}`

/** Writes about 20,000 sample entries, including some with long keys and some with large, nested or binary values. */
export async function loadSampleData(db: Database): Promise<void> {
  for (let first = 0; first < 5_000; first += 100) await db.run(CUSTOMERS, { first, people: PEOPLE })
  await db.run(
    `put "worker/mailer" {host: "app-2"} ttl 1h; for n in range(3) { put $"lock/outbox-{n}" true ttl "worker/mailer"; }`,
  )
  for (const [index, name] of PEOPLE.entries()) {
    const address = { city: 'London', street: `${12 + index} St James Square` }
    const id = name.split(' ')[0]?.toLowerCase()
    await db.put(`user/${id}`, { name, credits: 120n, newsletter: true, address, tags: ['early', 'maths'] })
  }
  for (const region of REGIONS) {
    await db.run(program`for n in range(12) {
      put (${`config/regions/${region}/service-`} + str(n) + "/flags/enable-the-new-checkout-for-returning-customers") n % 2 == 0;
    }`)
  }
  await db.run(program`for n in range(150) { put ("session/" + uuid()) {user: "ada", started: now()} ttl 12h; }`)
  await db.put('config/mail/welcome', 'Dear {name},\n\nwelcome to the shop.\n\nYours,\nThe team\n'.repeat(20))
  await db.put('config/theme', 'dark')
  await db.put('greeting', 'Welcome to the shop.')
  await db.put(
    'logo.png',
    new Uint8Array(3_000).map((_, at) => (at * 31) % 256),
  )
  await db.put(
    'report/2026',
    Array.from({ length: 300 }, (_, row) => ({ row, title: `number ${row}` })),
  )
}

/** Generates load (sales, visit counter updates and reads) until `performance.now()` reaches `untilMs`. */
export async function runWorkload(db: Database, untilMs: number): Promise<void> {
  while (performance.now() < untilMs) {
    const item = `item/${Math.floor(Math.random() * 500)}`
    const page = `visits/${Math.floor(Math.random() * 50)}`
    await db.run(program`n = get ${page}; put ${page} (n ?? 0) + 1;`)
    await db.run(
      program`stock = get ${item}; if (stock ?? 20) == 0 { abort "sold out"; } put ${item} (stock ?? 20) - 1; put ${`sale/${Math.random()}`} ${item};`,
    )
    for (let reads = 0; reads < 4; reads += 1) await db.get(item)
  }
}
