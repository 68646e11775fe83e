// Many keys of a few types, and one of each other type: what a sample would miss.

export const range = (length) => [...Array(length).keys()];

export function fill(server) {
  return server.all([
    ...range(9000).map((n) => ["SET", `page:${n}`, "x".repeat(n % 200)]),
    ...range(4000).map((n) => ["HSET", `user:${n % 50}:${n}`, "name", `User ${n}`, "visits", n]),
    ["RPUSH", "queue:mail", ...range(5000).map((n) => `${n} `.repeat(40))],
    ["SADD", "one:set", "a"],
    ["ZADD", "one:zset", 1, "a"],
    ["XADD", "one:stream", "*", "a", 1],
    ["JSON.SET", "one:json", "$", "[1]"],
    ["BF.ADD", "one:bloom", "a"],
    ["CF.ADD", "one:cuckoo", "a"],
    ["CMS.INITBYDIM", "one:counts", 100, 2],
    ["TOPK.RESERVE", "one:top", 3],
    ["TDIGEST.CREATE", "one:digest"],
    ["TS.ADD", "one:series", 1, 1],
    ["VADD", "one:vectors", "VALUES", 2, 1, 2, "a"],
    ["ARSET", "one:array", 0, "a"],
  ]);
}
