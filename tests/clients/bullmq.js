// Runs jobs through BullMQ, and checks that each is done once. Also prints what they cost the server.
// Usage: node bullmq.js PORT [JOBS]
const assert = require('assert');
const { Queue, Worker } = require('bullmq');
const Redis = require('ioredis');

const [port, jobs = 500] = process.argv.slice(2).map(Number);
const connection = { port, maxRetriesPerRequest: null };
const PRODUCERS = 10;
const KEPT = 100;

async function cpuSeconds(redis) {
  const info = await redis.info('cpu');
  return ['sys', 'user'].reduce((sum, mode) => sum + Number(info.match(`used_cpu_${mode}:(.*)`)[1]), 0);
}

// One job in ten has a priority, one is delayed, and one fails at its first attempt.
async function produce(queue, first) {
  for (let n = first; n < jobs; n += PRODUCERS) {
    const data = { n, to: `user${n}@example.org`, items: [1, 2, 3].map((id) => ({ id, price: (n % 997) / 100 })) };
    const options = { priority: n % 10 === 1 ? 3 : 0, delay: n % 10 === 2 ? 20 : 0, attempts: 2, removeOnComplete: KEPT };
    await queue.add('mail', data, options);
  }
}

async function main() {
  const redis = new Redis(connection);
  const queue = new Queue('mail', { connection });
  const work = async (job) => {
    if (job.data.n % 10 === 3 && job.attemptsMade === 0) throw new Error('on purpose');
    return { n: job.data.n };
  };
  const worker = new Worker('mail', work, { connection, concurrency: 20 });
  const done = [];
  const finished = new Promise((resolve, reject) => {
    worker.on('completed', (_, result) => done.push(result.n) === jobs && resolve());
    worker.on('error', reject);
  });
  await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);

  const before = await cpuSeconds(redis);
  await Promise.all([finished, ...Array.from({ length: PRODUCERS }, (_, first) => produce(queue, first))]);
  const seconds = (await cpuSeconds(redis)) - before;

  assert.deepEqual(done.sort((a, b) => a - b), [...Array(jobs).keys()]);
  const { completed, ...others } = await queue.getJobCounts();
  assert.equal(completed, Math.min(jobs, KEPT));
  assert.deepEqual(Object.entries(others).filter(([, count]) => count > 0), []);
  console.log(`${((seconds * 1e6) / jobs).toFixed(1)} us of the server's CPU time for a job`);
  console.log('all is well');
  process.exit(0);
}

setTimeout(() => assert.fail('not all jobs were done'), 60_000 + 10 * jobs);
main().catch((error) => {
  console.error(error);
  process.exit(1);
});
