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
  #askForLogin;
  #credentials = null;
  /** The question for the password, while it is open. */
  #question = null;
  /** Serves the views that only look. Its end is how the page learns that the server has gone. */
  #main = null;
  #retryMs = RETRY_MS_MIN;
  #timer;

  /** `askForLogin` lets the user call `logIn` over the page as it is, and resolves with whether that has succeeded. */
  constructor(onChange, askForLogin) {
    this.#onChange = onChange;
    this.#askForLogin = askForLogin;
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
      if (!needsLogin(error)) return this.#retry(error);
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
    const { connection } = await this.#greet();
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

  /** Connections outlast a change of the password. Only a new one finds out, and its work goes on after the login. */
  async #greet() {
    const [credentials, user] = [this.#credentials, this.user];
    try {
      return await greet(credentials);
    } catch (error) {
      if (!needsLogin(error)) throw error;
      if (credentials === this.#credentials && this.#main) await (this.#question ??= this.#logInAgain(error));
      if (this.state !== "online" || this.user !== user) throw new Error("You are no longer logged in.", { cause: error });
      return this.#greet();
    }
  }

  async #logInAgain(problem) {
    const hasLoggedIn = await this.#askForLogin();
    this.#question = null;
    if (hasLoggedIn) return;
    this.#main?.close();
    this.#main = this.#credentials = null;
    this.#enter("login", problem);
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

const needsLogin = (error) => error.code === "NOAUTH" || error.code === "WRONGPASS";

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
