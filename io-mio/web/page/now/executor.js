// The server whose load the view "Now" shows. A group's follower or witness only forwards, so for it that is the leader.

import { Link } from "../client/link.js";
import { isGroupMember } from "../topology/group.js";

/** From INFO: the address of the leader to which the page's server forwards, or null. */
export function leaderIn(info) {
  const follows = isGroupMember(info) && info.redis_mode !== "cluster" && info.group_state !== "leader";
  return follows && info.group_has_leader === "1" ? info.group_leader : null;
}

/** A client, as the session is one. `readInfo` gives the INFO of the page's server. */
export class Executor {
  #session;
  #readInfo;
  /** A leader that hangs must not hold up the session's connection. */
  #link;
  #mayReadInfo = true;

  constructor(session, readInfo) {
    [this.#session, this.#readInfo] = [session, readInfo];
    this.#link = new Link(() => session.open());
  }

  async call(...command) {
    const leader = await this.leader();
    return leader ? (await this.#link.get()).call("GROUP", "CALL", leader, ...command) : this.#session.call(...command);
  }

  /** Null if the page's server executes commands itself, or if the user may not know. */
  async leader() {
    try {
      return this.#mayReadInfo ? leaderIn(await this.#readInfo()) : null;
    } catch (error) {
      if (error.code !== "NOPERM") throw error;
      this.#mayReadInfo = false;
      return null;
    }
  }

  close() {
    this.#link.close();
  }
}
