// A time as people type it: `10m`, `09:29`, `2026-03-01 09:29:30.250`. Times of day are those of the browser.

const UNITS_MS = { s: 1000, m: 60_000, min: 60_000, h: 3_600_000, d: 86_400_000 };
const SPAN = /^(\d{1,6}) ?(s|m|min|h|d)$/;
const MOMENT = /^(?:(\d{4})-(\d\d)-(\d\d)(?:[ T]|$))?(?:(\d\d?):([0-5]\d)(?::([0-5]\d)(?:\.(\d{1,6}))?)?)?$/;

/** In Unix microseconds, as is `now`. A time of day without a date is the last such one. */
export function parseSince(text, now) {
  const span = SPAN.exec(text);
  if (span) return Math.max(0, now - 1000 * span[1] * UNITS_MS[span[2]]);
  const [matches, year, month, day, hour = 0, minute = 0, second = 0, fraction = ""] = MOMENT.exec(text) ?? [];
  const date = year ? new Date(year, month - 1, day) : new Date(now / 1000);
  if (!matches || hour > 23 || (year && (date.getMonth() !== month - 1 || year < 1970)))
    throw new Error("This is no time. Write it as 10m, 2h, 09:29 or 2026-03-01 09:29:30.");
  const micros = () => 1000 * date.setHours(hour, minute, second, 0) + Number(fraction.padEnd(6, "0"));
  if (!year && micros() > now) date.setDate(date.getDate() - 1);
  return Math.max(0, micros());
}
