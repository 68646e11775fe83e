// Times and durations as text, and the ticks of the axis. Times are microseconds since the run's first event.

const SECOND_US = 1e6;
const DAY_US = 86_400 * SECOND_US;
const CLOCK_STEPS_US = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10_800, 21_600, 43_200].map(
  (seconds) => seconds * SECOND_US,
);

export class Clock {
  #originUs;
  #isUnix;

  constructor(originUs, isUnix) {
    this.#originUs = originUs;
    this.#isUnix = isUnix;
  }

  /** Without the date: "12.345678 s" or "15:04:05.345678". */
  short(timeUs, digits = 6) {
    const { seconds, fraction } = this.#split(timeUs, digits);
    return this.#isUnix ? dateAndTime(seconds)[1] + fraction : `${seconds}${fraction} s`;
  }

  full(timeUs, digits = 6) {
    return this.#isUnix ? `${this.#date(timeUs)} ${this.short(timeUs, digits)} UTC` : this.short(timeUs, digits);
  }

  /** At most `count` round times in the stretch, with their labels. */
  ticks(fromUs, untilUs, count) {
    const stepUs = this.#step((untilUs - fromUs) / count);
    const digits = Math.max(0, 6 - Math.floor(Math.log10(stepUs)));
    const firstUs = Math.ceil((this.#originUs + fromUs) / stepUs) * stepUs - this.#originUs;
    const showsDays = this.#isUnix && stepUs >= DAY_US;
    return Array.from({ length: count + 1 }, (_, index) => firstUs + index * stepUs)
      .filter((timeUs) => timeUs <= untilUs && this.#originUs + timeUs >= 0)
      .map((timeUs) => ({ timeUs, label: showsDays ? this.#date(timeUs) : this.short(timeUs, digits) }));
  }

  #step(leastUs) {
    if (!this.#isUnix || leastUs <= SECOND_US) return roundUp(leastUs);
    return CLOCK_STEPS_US.find((stepUs) => stepUs >= leastUs) ?? roundUp(leastUs / DAY_US) * DAY_US;
  }

  #date(timeUs) {
    return dateAndTime(this.#split(timeUs, 0).seconds)[0];
  }

  #split(timeUs, digits) {
    const totalUs = Math.max(0, this.#originUs + Math.round(timeUs));
    const restUs = totalUs % SECOND_US;
    const fraction = digits > 0 ? `.${String(restUs).padStart(6, "0").slice(0, digits)}` : "";
    return { seconds: Math.round((totalUs - restUs) / SECOND_US), fraction };
  }
}

export function duration(lengthUs) {
  const size = Math.abs(lengthUs);
  if (size < 1000) return `${Math.round(lengthUs)} µs`;
  if (size < SECOND_US) return `${Number((lengthUs / 1000).toPrecision(3))} ms`;
  return `${Number((lengthUs / SECOND_US).toFixed(2))} s`;
}

/** The next of 1, 2, 5, 10, 20, … */
function roundUp(number) {
  const power = 10 ** Math.floor(Math.log10(Math.max(1, number)));
  return [1, 2, 5, 10].find((factor) => factor * power >= number) * power;
}

/** `toJSON` gives null for a time beyond JavaScript's calendar. */
function dateAndTime(seconds) {
  return new Date(seconds * 1000).toJSON()?.split(/[T.]/) ?? ["", String(seconds)];
}
