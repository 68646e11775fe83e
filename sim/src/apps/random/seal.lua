-- KEYS[1] is a hash with a seal for each of the other keys: a digest of all that it holds.
-- ARGV has commands, each after the number of its words. Returns the keys whose seals were broken before them.

local call = redis.call

local function sorted(words)
    table.sort(words)
    return words
end

local function by_name(pairs)
    local map = {}
    for at = 1, #pairs, 2 do map[pairs[at]] = pairs[at + 1] end
    return map
end

local readers = {}

function readers.string(key) return call('GET', key) end
function readers.list(key) return call('LRANGE', key, 0, -1) end
function readers.set(key) return sorted(call('SMEMBERS', key)) end

function readers.zset(key)
    local parts = call('ZRANGE', key, 0, -1, 'WITHSCORES')
    -- (As in Redis, a small sorted set does not keep the sign of zero.)
    for at = 2, #parts, 2 do parts[at] = parts[at] == '-0' and '0' or parts[at] end
    return parts
end

function readers.hash(key)
    local fields = sorted(call('HKEYS', key))
    return {fields, call('HMGET', key, unpack(fields)), call('HPEXPIRETIME', key, 'FIELDS', #fields, unpack(fields))}
end

function readers.stream(key)
    local stream = by_name(call('XINFO', 'STREAM', key, 'FULL', 'COUNT', 0))
    local parts = {stream['entries'], stream['last-generated-id'], stream['max-deleted-entry-id'], stream['entries-added']}
    for _, group in ipairs(stream['groups']) do
        group = by_name(group)
        table.insert(parts, {group['name'], group['last-delivered-id'], group['entries-read']})
        -- (A server takes a time of delivery in its future for the present.)
        for _, entry in ipairs(group['pending']) do table.insert(parts, {entry[1], entry[2], entry[4]}) end
        for _, consumer in ipairs(group['consumers']) do table.insert(parts, by_name(consumer)['name']) end
    end
    return parts
end

-- the readers of registered types

local function seal(key)
    local kind = call('TYPE', key).ok
    return kind ~= 'none' and redis.sha1hex(cmsgpack.pack(kind, call('PEXPIRETIME', key), readers[kind](key)))
end

local seals, broken = call('HMGET', unpack(KEYS)), {}
for at = 2, #KEYS do
    if seal(KEYS[at]) ~= seals[at - 1] then table.insert(broken, KEYS[at]) end
end
if #broken > 0 or #ARGV == 0 then return broken end

local at = 1
while at <= #ARGV do
    redis.pcall(unpack(ARGV, at + 1, at + ARGV[at]))
    at = at + 1 + ARGV[at]
end
-- `FT.DROPINDEX ... DD` may have deleted them, too.
seals = call('HMGET', unpack(KEYS))
for n = 2, #KEYS do
    local new = seal(KEYS[n])
    if new ~= seals[n - 1] then
        if new then call('HSET', KEYS[1], KEYS[n], new) else call('HDEL', KEYS[1], KEYS[n]) end
    end
end
return broken
