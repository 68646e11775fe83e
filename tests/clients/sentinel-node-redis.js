// Follows a failover with node-redis: writes through the Sentinels on the given ports until the primary is another one.
const assert = require('assert');
const { setTimeout: sleep } = require('timers/promises');
const { createSentinel } = require('redis');
const password = process.env.REPRISE_PASSWORD;
const deadline = Date.now() + 60000;

const client = createSentinel({
  name: 'mymaster',
  sentinelRootNodes: process.argv.slice(2).map((port) => ({ host: '127.0.0.1', port: Number(port) })),
  nodeClientOptions: { password },
  sentinelClientOptions: { password },
  replicaPoolSize: 1,
});
client.on('error', () => {});

async function follow() {
  await client.connect();
  const first = client.getMasterNode().port;
  assert.strictEqual(client.getReplicaNodes().size, 2);
  assert.strictEqual(await client.get('nothing'), null);
  while ([first, undefined].includes(client.getMasterNode()?.port)) {
    assert(Date.now() < deadline, 'the primary is still the same');
    await client.set('ready:node-redis', '1');
    await sleep(10);
  }
  await client.set('followed:node-redis', '1');
  console.log('all is well');
}

follow().then(
  () => process.exit(0),
  (error) => {
    console.log(error);
    process.exit(1);
  },
);
