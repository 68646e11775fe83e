// Runs BullMQ or Socket.IO with default settings, and checks that each job is done once, or that each event arrives once.
// Usage: APPLICATION=bullmq|socket.io node failover.js PORT PORT
// tests/tests/group/applications.rs gives the orders.
const assert = require('node:assert/strict');
const { once } = require('node:events');
const { createInterface } = require('node:readline');
const { setTimeout: pause } = require('node:timers/promises');

const ports = process.argv.slice(2).map(Number);
const BATCH = 8;
const PATIENCE_MS = 60_000;

const upTo = (count) => [...Array(count).keys()];

async function until(what, holds) {
  const deadline = performance.now() + PATIENCE_MS;
  while (!(await holds())) {
    assert(performance.now() < deadline, `not in time: ${what}`);
    await pause(5);
  }
}

// A connection may break only if its own member stops, and the first never does.
function watch(emitter, port) {
  return emitter.on('error', (error) => {
    if (port === ports[0] || error.name === 'ReplyError') throw error;
  });
}

// Each returns what it does for an order.
const applications = {
  async bullmq() {
    const { Queue, QueueEvents, Worker } = require('bullmq');
    const at = (port) => ({ connection: { host: '127.0.0.1', port } });
    const [queue, events] = [Queue, QueueEvents].map((Kind) => watch(new Kind('jobs', at(ports[0])), ports[0]));
    const done = [];
    const perform = async ({ data }) => {
      done.push(data);
      return 2 * data;
    };
    const workers = [...ports, ...ports, ...ports].map((port) => watch(new Worker('jobs', perform, at(port)), port));
    await events.waitUntilReady();
    const workersSeen = async () => (await queue.getWorkers()).length;
    let count = 0;
    return {
      gather: () => until('all workers are seen', async () => (await workersSeen()) === workers.length),
      async work() {
        const numbers = upTo(BATCH).map(() => count++);
        const jobs = await Promise.all(numbers.map((n) => queue.add('double', n, { delay: n % 4 === 0 ? 10 : 0 })));
        const results = await Promise.all(jobs.map((job) => job.waitUntilFinished(events, PATIENCE_MS)));
        assert.deepEqual(results, numbers.map((n) => 2 * n));
        assert.deepEqual(done.toSorted((a, b) => a - b), upTo(count));
        assert.equal(await workersSeen(), workers.length);
      },
    };
  },

  async 'socket.io'() {
    const { createAdapter } = require('@socket.io/redis-adapter');
    const { createServer } = require('node:http');
    const { createClient } = require('redis');
    const { Server } = require('socket.io');
    const { io } = require('socket.io-client');
    const places = [...ports, ports[1]];
    // A server with one browser, which keeps the numbers that it has got from each server.
    async function start(port) {
      const connect = () => watch(createClient({ url: `redis://127.0.0.1:${port}` }), port).connect();
      const http = createServer().listen(0, '127.0.0.1');
      await once(http, 'listening');
      const server = new Server(http, { adapter: createAdapter(await connect(), await connect()) });
      const heard = places.map(() => []);
      io(`http://127.0.0.1:${http.address().port}`).on('number', (from, n) => heard[from].push(n));
      return { server, heard };
    }
    const all = await Promise.all(places.map(start));
    const socketsSeen = () => Promise.all(all.map(async ({ server }) => (await server.fetchSockets()).length));
    const isWhole = (counts) => counts.every((seen) => seen === all.length);
    let count = 0;
    return {
      // As on one server, a question fails if a server subscribes while it is asked.
      gather: () => until('each server sees all sockets', () => socketsSeen().then(isWhole, () => false)),
      async work() {
        for (const n of upTo(BATCH).map(() => count++)) {
          all.forEach(({ server }, from) => server.emit('number', from, n));
        }
        assert.deepEqual(await socketsSeen(), all.map(() => all.length));
        const lists = all.flatMap(({ heard }) => heard);
        await until('the last event arrives everywhere', () => lists.every((list) => list.at(-1) === count - 1));
        lists.forEach((list) => assert.deepEqual(list.splice(0), upTo(BATCH).map((n) => count - BATCH + n)));
      },
    };
  },
};

async function main() {
  const application = await applications[process.env.APPLICATION]();
  for await (const order of createInterface({ input: process.stdin })) {
    await application[order]();
    console.log('done');
  }
  console.log('all is well');
  process.exit(0);
}

main();
