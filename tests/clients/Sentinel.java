// Follows a failover with Jedis: writes through the Sentinels on the given ports until the primary is another one.
// Usage, with Jedis and what it needs in CLASSPATH: java Sentinel.java PORT…

import java.util.Arrays;
import java.util.stream.Collectors;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.JedisSentinelPool;
import redis.clients.jedis.exceptions.JedisException;

public class Sentinel {
    public static void main(String[] ports) throws InterruptedException {
        var sentinels = Arrays.stream(ports).map(port -> "127.0.0.1:" + port).collect(Collectors.toSet());
        try (var pool = new JedisSentinelPool("mymaster", sentinels)) {
            var first = pool.getCurrentHostMaster();
            long deadline = System.currentTimeMillis() + 60_000;
            while (pool.getCurrentHostMaster().equals(first)) {
                if (System.currentTimeMillis() > deadline) {
                    throw new AssertionError("the primary is still the same");
                }
                try (Jedis primary = pool.getResource()) {
                    primary.set("ready:jedis", "1");
                } catch (JedisException duringTheFailover) {
                    Thread.sleep(50);
                }
            }
            try (Jedis primary = pool.getResource()) {
                primary.set("followed:jedis", "1");
            }
        }
        System.out.println("all is well");
    }
}
