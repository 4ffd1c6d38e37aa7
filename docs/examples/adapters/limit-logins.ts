import { connect } from 'decree'
import { RateLimiterMemory } from 'rate-limiter-flexible'
import { DecreeLimiter } from './rate-limiter.js'

await using db = await connect('127.0.0.1')
const limit = { keyPrefix: 'login', points: 2, duration: 60 }
const limiter = new DecreeLimiter(db, { ...limit, insuranceLimiter: new RateLimiterMemory(limit) })
for (let attempt = 1; attempt <= 3; attempt += 1) {
  await limiter.consume('ann').then(
    ({ remainingPoints }) => console.log('allowed,', remainingPoints, 'left'),
    (refusal) => console.log('refused for', Math.ceil(refusal.msBeforeNext / 1_000), 'seconds'),
  )
}
