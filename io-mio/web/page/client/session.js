// Who the page is logged in as, and its connections. The password is kept here, in memory, and nowhere else.

import { toText } from "./bytes.js";
import { Connection, Disconnected } from "./connection.js";
import { toObject } from "./resp.js";

const RETRY_MS_MIN = 200;
const RETRY_MS_MAX = 3000;

export class Session {
  /** "connecting", "online", "offline" or "login". */
  state = "connecting";
  /** Why the page is not online. */
  problem = null;
  /** "standalone", "cluster" or "sentinel". */
  mode = null;

  #onChange;
  #credentials = null;
  /** Serves the views that only look. Its end is how the page learns that the server has gone. */
  #main = null;
  #retryMs = RETRY_MS_MIN;
  #timer;

  constructor(onChange) {
    this.#onChange = onChange;
  }

  get user() {
    return this.#credentials?.user ?? "default";
  }

  get isLoggedIn() {
    return this.#credentials !== null;
  }

  async call(...command) {
    if (!this.#main) throw new Disconnected();
    return this.#main.call(...command);
  }

  /** Connects, and goes on trying until the server answers or asks for a password. */
  async connect() {
    const credentials = this.#credentials;
    try {
      const greeted = await greet(credentials);
      if (this.#main) greeted.connection.close();
      else this.#adopt(greeted);
    } catch (error) {
      if (this.#main) return;
      if (error.code !== "NOAUTH" && error.code !== "WRONGPASS") return this.#retry(error);
      this.#credentials = null;
      this.#enter("login", credentials && error);
    }
  }

  /** If the server refuses, this throws, and all stays as it was. */
  async logIn(user, password) {
    const greeted = await greet({ user, password });
    this.#credentials = { user, password };
    this.#adopt(greeted);
  }

  /** A further connection of the same user, which the caller closes. */
  async open(database = 0) {
    const { connection } = await greet(this.#credentials);
    try {
      if (database !== 0) await connection.call("SELECT", database);
      return connection;
    } catch (error) {
      connection.close();
      throw error;
    }
  }

  /** Lends `work` a connection of its own. */
  async withConnection(database, work) {
    const connection = await this.open(database);
    try {
      return await work(connection);
    } finally {
      connection.close();
    }
  }

  #adopt({ connection, hello }) {
    clearTimeout(this.#timer);
    this.#main?.close();
    this.#main = connection;
    this.#retryMs = RETRY_MS_MIN;
    this.mode = toText(hello.mode);
    connection.onLost = (reason) => {
      this.#main = null;
      this.#retry(reason);
    };
    this.#enter("online", null);
  }

  #retry(problem) {
    this.#timer = setTimeout(() => this.connect(), this.#retryMs);
    this.#retryMs = Math.min(2 * this.#retryMs, RETRY_MS_MAX);
    this.#enter("offline", problem);
  }

  #enter(state, problem) {
    this.state = state;
    this.problem = problem;
    this.#onChange();
  }
}

async function greet(credentials) {
  const connection = await Connection.open();
  const login = credentials ? ["AUTH", credentials.user, credentials.password] : [];
  try {
    return { connection, hello: toObject(await connection.call("HELLO", 3, ...login, "SETNAME", "reprise-web")) };
  } catch (error) {
    connection.close();
    throw error;
  }
}
