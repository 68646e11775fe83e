/// <reference lib="esnext.disposable" />

/** The path of the program. */
export const program: string;

/** `await using` closes it at the end of the block. */
export interface Server extends AsyncDisposable {
  url: string;
  port: number;
  /** Stops the server, and deletes its directory. */
  close(): Promise<void>;
}

/**
 * Runs a server on a free port of 127.0.0.1 and in a temporary directory: `server({ maxmemory: "64mb" })`.
 * An array stands for several lines: `server({ user: ["app on >secret ~app:* +@all", "guest on nopass +ping"] })`.
 * Rejects with the server's log if it does not start.
 */
export function server(directives?: Record<string, string | number | boolean | string[]>): Promise<Server>;
