// Follows a failover with ioredis: writes through the Sentinels on the given ports until the primary is another one.
const assert = require('assert');
const Redis = require('ioredis');
const sentinels = process.argv.slice(2).map((port) => ({ host: '127.0.0.1', port: Number(port) }));
const deadline = Date.now() + 60000;

const client = new Redis({
  sentinels,
  name: 'mymaster',
  password: process.env.REPRISE_PASSWORD,
  sentinelPassword: process.env.REPRISE_PASSWORD,
  failoverDetector: true,
  retryStrategy: () => 50,
  sentinelRetryStrategy: () => 50,
  maxRetriesPerRequest: null,
  reconnectOnError: (error) => (error.message.startsWith('READONLY') ? 2 : false),
});
client.on('error', () => {});

const port = async () => (await client.info('server')).match(/tcp_port:(\d+)/)[1];

async function follow() {
  await new Promise((resolve) => client.once('failoverSubscribed', resolve));
  const first = await port();
  while ((await port()) === first) {
    assert(Date.now() < deadline, 'the primary is still the same');
    await client.set('ready:ioredis', 1);
  }
  await client.set('followed:ioredis', 1);
  console.log('all is well');
}

follow().then(
  () => process.exit(0),
  (error) => {
    console.log(error);
    process.exit(1);
  },
);
