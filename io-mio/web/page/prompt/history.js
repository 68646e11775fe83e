// The lines that were entered, for the arrow keys. They are kept in memory only.

const LINES_MAX = 200;
const WITH_SECRETS =
  /^(auth |acl setuser |(hello|migrate) (.* )?auth2? |(config|sentinel( config)?) set (.* )?\S*(pass|auth) )/is;

export const hasSecret = (line) => WITH_SECRETS.test(line.replace(/["']/g, "").trim().replace(/\s+/g, " "));

export class History {
  #lines = [];
  #at = 0;
  /** What was being typed when the user went back. */
  #draft = "";

  /** With null, only goes to the end. */
  add(line) {
    if (line !== null && line !== this.#lines.at(-1)) this.#lines = [...this.#lines.slice(1 - LINES_MAX), line];
    this.#at = this.#lines.length;
  }

  /** The line `step` away from `present`. */
  move(step, present) {
    if (this.#at === this.#lines.length) this.#draft = present;
    this.#at = Math.max(0, Math.min(this.#lines.length, this.#at + step));
    return this.#lines[this.#at] ?? this.#draft;
  }
}
