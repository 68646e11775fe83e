// One client connection of the server, through a WebSocket.

import { Decoder, ReplyError, encode } from "./resp.js";

/** Well below what the bridge accepts as one message. */
const MESSAGE_BYTES = 256 * 1024;

export class Disconnected extends Error {
  constructor(message = "The connection to the server is lost.") {
    super(message);
  }
}

export class Connection {
  /** Gets what no call waits for: pushes, and the replies to `send`. */
  onMessage = () => {};
  /** Is called with the reason when the connection ends by anything but `close`. */
  onLost = () => {};

  #socket;
  #decoder = new Decoder((reply) => this.#receive(reply));
  #waiting = [];
  /** Set once the connection has ended. */
  #failure = null;

  static open() {
    const url = new URL("socket", document.baseURI);
    url.protocol = url.protocol.replace("http", "ws");
    const socket = new WebSocket(url);
    return new Promise((resolve, reject) => {
      socket.onopen = () => resolve(new Connection(socket));
      socket.onclose = () => reject(new Disconnected("The server cannot be reached."));
    });
  }

  constructor(socket) {
    this.#socket = socket;
    socket.binaryType = "arraybuffer";
    socket.onclose = () => this.#lose(new Disconnected());
    socket.onmessage = (event) => {
      try {
        this.#decoder.feed(new Uint8Array(event.data));
      } catch (error) {
        this.#lose(error);
      }
    };
  }

  get isOpen() {
    return this.#failure === null;
  }

  /** From now on no string of a reply is cut. */
  keepLongStrings() {
    this.#decoder.stringBytesMax = Infinity;
  }

  /** The reply to one command. An error reply is thrown. */
  async call(...command) {
    return (await this.all([command]))[0];
  }

  /** The replies to a pipeline. The first error reply is thrown. */
  async all(commands) {
    return throwErrors(await this.attempt(commands));
  }

  /** The replies to a pipeline, errors among them. */
  async attempt(commands) {
    this.send(commands);
    return Promise.all(commands.map(() => new Promise((resolve, reject) => this.#waiting.push({ resolve, reject }))));
  }

  send(commands) {
    if (this.#failure) throw this.#failure;
    const bytes = encode(commands);
    for (let at = 0; at < bytes.length; at += MESSAGE_BYTES) this.#socket.send(bytes.subarray(at, at + MESSAGE_BYTES));
  }

  close(reason = new Disconnected()) {
    this.#failure ??= reason;
    this.#socket.onmessage = this.#socket.onclose = null;
    this.#socket.close();
    for (const { reject } of this.#waiting.splice(0)) reject(reason);
  }

  #lose(reason) {
    this.close(reason);
    this.onLost(reason);
  }

  #receive(reply) {
    if (reply?.kind === "push" || this.#waiting.length === 0) this.onMessage(reply);
    else this.#waiting.shift().resolve(reply);
  }
}

export function throwErrors(replies) {
  const error = replies.find((reply) => reply instanceof ReplyError);
  if (error) throw error;
  return replies;
}
