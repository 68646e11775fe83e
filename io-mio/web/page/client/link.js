// A connection that is opened when it is needed, and again after it was lost or closed.

export class Link {
  #open;
  /** The promise of the connection, if there is one. */
  #connection = null;

  constructor(open) {
    this.#open = open;
  }

  async get() {
    const known = this.#connection;
    const connection = await known?.catch(() => null);
    if (connection?.isOpen && known === this.#connection) return connection;
    if (known === this.#connection) this.#connection = this.#open();
    return this.#connection ?? this.get();
  }

  close() {
    this.#connection?.then(
      (connection) => connection.close(),
      () => {},
    );
    this.#connection = null;
  }
}
