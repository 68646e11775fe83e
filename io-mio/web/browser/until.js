// Waits for a condition, however slow the machine is.

import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";

/** Only a test that fails waits this long. */
export const TIMEOUT_MS = Number(process.env.BROWSER_TEST_TIMEOUT_MS ?? 60_000);

/** Repeats `check` until it neither throws nor returns false. */
export async function until(check) {
  const deadline = performance.now() + TIMEOUT_MS;
  for (;;) {
    try {
      assert.notEqual(await check(), false, `never true: ${check}`);
      return;
    } catch (error) {
      if (performance.now() > deadline) throw error;
    }
    await setTimeout(40);
  }
}

export const untilEqual = (read, expected) => until(async () => assert.deepEqual(await read(), expected));
