// Times to live that count down. A deadline is in milliseconds by the browser's clock, or null for none.

import { h, patch } from "./dom.js";
import { duration } from "./format.js";

/** From the reply of PTTL or HPTTL. */
export const deadlineIn = (ttlMs) => (ttlMs > 0 ? Date.now() + Number(ttlMs) : null);

export const countdown = (deadline) => h("span", { "data-deadline": deadline }, timeLeft(deadline));

export function updateCountdowns(parent) {
  for (const span of parent.querySelectorAll("[data-deadline]")) patch(span, timeLeft(Number(span.dataset.deadline)));
}

const timeLeft = (deadline) => (deadline > Date.now() ? duration(deadline - Date.now()) : "expired");
