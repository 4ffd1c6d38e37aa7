// The scripts that a node uses to change its data in Redis. Each runs atomically, and its effects are written to the
// append-only file as one transaction.
//
// The hash `decree:head` holds the store's metadata:
//
// - `format`: the version of the data layout.
// - `id`: a random id that distinguishes this store from any store created later on the same Redis server.
// - `owner`: the random token of the node that last opened the store. Only that node's writes are accepted.
// - `position`: a counter that increases with every write and every change of owner.
// - `log`: the sequence numbers of the first record in `decree:log` and of the next record to be appended.
// - `rows:<table>`: the number of rows in the hash `decree:<table>`.
// - `replid`: the replication id that Redis had when the owner connected. Redis gets a new one when it restarts.
// - `copy`: exists only in replicas. See `MARK_REPLICAS`.
// - `damage`: an error message that explains why the store can no longer be used.

import { TABLES } from '../tables.ts'

export const HEAD = 'decree:head'
export const LOG = 'decree:log'
/**
 * This key records that a lost or damaged store was discarded. If the key exists, the node must not bootstrap a new
 * cluster, because the other members may still be running the old one.
 */
export const REPLACED = 'decree:replaced'

export function tableKey(table: string): string {
  return `decree:${table}`
}

/** All Redis keys that a store uses. */
export const KEYS = [HEAD, LOG, REPLACED, ...TABLES.map(tableKey)] as const

/** The format version of the data layout in Redis. It does not cover the encoding of rows and log records. */
export const REDIS_FORMAT = 1

/** Maximum number of arguments that a script passes to one command. Lua's stack is limited to 8,000 values. */
const ELEMENTS_MAX = 4_000

/**
 * Makes a node the store's owner, and thus its only writer. Returns 1 on success. Returns 0 if the data is damaged or
 * the current owner is not the expected one.
 *
 * - ARGV[1]: the new owner.
 * - ARGV[2]: the expected owner, or empty if there is no data yet.
 * - ARGV[3]: the replication id.
 * - ARGV[4]: the format.
 */
export const TAKE_OWNERSHIP = `
local head = redis.call('HMGET', '${HEAD}', 'owner', 'damage')
if (head[1] or '') ~= ARGV[2] or head[2] then return 0 end
if ARGV[2] == '' then redis.call('HSET', '${HEAD}', 'id', ARGV[1], 'log', '1 1', 'format', ARGV[4]) end
redis.call('HINCRBY', '${HEAD}', 'position', 1)
redis.call('HSET', '${HEAD}', 'owner', ARGV[1], 'replid', ARGV[3])
return 1`

/**
 * Records the current replication id (ARGV[2]) after a reconnect, because the id changes when Redis restarts. Does
 * nothing unless the store's owner is still ARGV[1].
 */
export const RESUME_OWNERSHIP = `
if redis.call('HGET', '${HEAD}', 'owner') == ARGV[1] then redis.call('HSET', '${HEAD}', 'replid', ARGV[2]) end`

/**
 * Returns Lua code that marks the data as damaged, so that future startups reject it. `sentence` is a Lua expression
 * for the error message.
 *
 * The seemingly redundant HDEL makes this work when Redis is out of memory. Redis checks its memory limit only at a
 * script's first write, and always allows HDEL.
 */
function markDamagedLua(sentence: string): string {
  return `redis.call('HDEL', '${HEAD}', 'damage') redis.call('HSET', '${HEAD}', 'damage', ${sentence})`
}

const ROLLBACK_MESSAGE = 'Redis reverted to older data while a node was using it.'

/**
 * Applies one write. The arguments are, in order:
 * - the store's id and the owner's token
 * - the expected and new values of the write counter (`position` in `decree:head`)
 * - the new value of the `log` field in `decree:head`
 * - the number of log records to drop, the number of records to add, and the new records
 * - for each changed table: its name, the number of elements to set, the elements (alternating keys and values), the
 *   number of keys to delete, and those keys
 *
 * Returns `done` on success, `gone` if the store no longer exists, or `taken` if another node owns it. Any other result
 * is an error message that explains why the store cannot be used.
 *
 * The write is skipped if the counter has already reached the new value, so retries and delayed duplicates are
 * harmless. To check the store without writing, make the expected and new values equal.
 *
 * Running out of memory cannot cause a partial write, because Redis checks its memory limit only before the script's
 * first change. Any other failure during the write, such as a missing permission, leaves the store damaged.
 */
export const WRITE = `
local head = redis.call('HMGET', '${HEAD}', 'id', 'owner', 'position', 'damage')
if not head[1] then return 'gone' end
if head[1] ~= ARGV[1] then return 'taken' end
if head[4] then return head[4] end
local position = tonumber(head[3])
if position < tonumber(ARGV[3]) then
  ${markDamagedLua(`'${ROLLBACK_MESSAGE}'`)}
  return '${ROLLBACK_MESSAGE}'
end
if head[2] ~= ARGV[2] then return 'taken' end
if position >= tonumber(ARGV[4]) then return 'done' end
redis.call('HSET', '${HEAD}', 'position', ARGV[4], 'log', ARGV[5])
local at = 8
local function each(command, key, count)
  local changed = 0
  while count > 0 do
    local some = math.min(count, ${ELEMENTS_MAX})
    changed = changed + redis.call(command, key, unpack(ARGV, at, at + some - 1))
    at = at + some
    count = count - some
  end
  return changed
end
local function apply()
  if ARGV[6] ~= '0' then redis.call('LTRIM', '${LOG}', ARGV[6], -1) end
  each('RPUSH', '${LOG}', tonumber(ARGV[7]))
  while ARGV[at] do
    local name = ARGV[at]
    local key = 'decree:' .. name
    at = at + 2
    local rows = each('HSET', key, tonumber(ARGV[at - 1]))
    at = at + 1
    rows = rows - each('HDEL', key, tonumber(ARGV[at - 1]))
    if rows ~= 0 then redis.call('HINCRBY', '${HEAD}', 'rows:' .. name, rows) end
  end
end
local isWhole, failure = pcall(apply)
if isWhole then return 'done' end
local reason = type(failure) == 'table' and failure.err or tostring(failure)
local damage = 'Redis has executed a write only in part: ' .. reason .. '.'
${markDamagedLua('damage')}
return damage`

/**
 * Sets the `copy` field of `decree:head` on the replicas, but not on the master or in its append-only file. The field
 * lets a node detect a promoted replica, which may be missing acknowledged writes.
 */
export const MARK_REPLICAS = `
redis.set_repl(redis.REPL_REPLICA)
redis.call('HSET', '${HEAD}', 'copy', '1')
redis.set_repl(redis.REPL_NONE)
redis.call('HDEL', '${HEAD}', 'copy')`

/** Marks the data as damaged, so that future startups fail with the message in ARGV[1]. */
export const MARK_DAMAGED = `
if redis.call('EXISTS', '${HEAD}') == 1 then ${markDamagedLua('ARGV[1]')} end`

/**
 * Deletes the data, so that a new store can be created. Does nothing unless the current owner is ARGV[1]. An empty
 * ARGV[1] matches data that has no owner.
 */
export const REPLACE = `
if (redis.call('HGET', '${HEAD}', 'owner') or '') ~= ARGV[1] then return 0 end
redis.call('UNLINK', ${KEYS.map((key) => `'${key}'`).join(', ')})
redis.call('SET', '${REPLACED}', '1')
return 1`
