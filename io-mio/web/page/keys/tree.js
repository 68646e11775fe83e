// The keys of a database as a tree by `:`. Names are binary strings.
//
// A folder is surveyed when it is first opened: that takes one pass over the database, so no folder in it is missed.

import { KEYS_AT_ONCE, Survey, folderOf } from "../client/survey.js";

export const ROWS_AT_ONCE = 100;
/** More keys of one folder are counted, but not listed. */
const NAMES_MAX = 10_000;

export const naturally = new Intl.Collator("en", { numeric: true }).compare;

export class KeyTree {
  #link;
  #nodes;
  #readNodes;
  /** By prefix: its survey, its sorted names, how many rows it shows, and whether it is open. */
  #folders = new Map();

  /** `link` gives the connection; `nodes` are as a `Survey` takes them, and `readNodes` gives the present ones. */
  constructor(link, nodes, readNodes) {
    this.#readNodes = readNodes;
    this.#link = link;
    this.#nodes = nodes;
  }

  /** How many keys a refresh passes. */
  get scanned() {
    return [...this.#folders.values()].reduce((sum, { survey }) => sum + survey.scanned, 0);
  }

  isOpen(prefix) {
    return this.#folders.get(prefix)?.isOpen ?? false;
  }

  close(prefix) {
    for (const [inner, folder] of this.#folders) if (inner.startsWith(prefix)) folder.isOpen = false;
  }

  /** `goesOn` is called between the steps of the scan. */
  async open(prefix, goesOn) {
    const folder = this.#folders.get(prefix) ?? { survey: this.#survey(prefix), limit: ROWS_AT_ONCE };
    this.#folders.set(prefix, Object.assign(folder, { isOpen: true }));
    if (!folder.hasRested) await this.scanOn(prefix, goesOn);
  }

  showMore(prefix) {
    this.#folders.get(prefix).limit += ROWS_AT_ONCE;
  }

  async scanOn(prefix, goesOn) {
    const folder = this.#folders.get(prefix);
    if (folder.isScanning) return;
    folder.isScanning = true;
    try {
      await folder.survey.run(await this.#link(), () => folder.isOpen && goesOn());
      folder.hasRested = folder.isOpen;
    } catch (error) {
      if (error.code !== "NOPERM" || this.#nodes.length === 0) throw error;
      this.#nodes = [];
      folder.survey = this.#survey(prefix);
    } finally {
      folder.isScanning = false;
    }
    if (folder.isOpen && !folder.hasRested) await this.scanOn(prefix, goesOn);
  }

  /**
   * What an open folder shows: `{ name, keys, bytes }` for its `folders`, and the `names` of its keys. Those that lead to
   * the `chosen` key, which exists, are among them wherever they are in the order.
   */
  list(prefix, chosen) {
    const folder = this.#folders.get(prefix);
    const { survey, limit } = folder;
    const [folders, names] = sorted(folder);
    const keyLimit = Math.max(limit - folders.length, limit / 2);
    const inFolders = folders.reduce((sum, name) => sum + survey.folders.get(name).keys, 0);
    const isMissed = chosen?.startsWith(prefix) && folderOf(chosen, prefix) === null && !survey.names.has(chosen);
    const shown = names.filter((name, index) => index < keyLimit || name === chosen);
    return {
      folders: folders
        .filter((name, index) => index < limit || this.isOpen(name))
        .map((name) => ({ name, ...survey.folders.get(name) })),
      names: isMissed ? [...shown, chosen].sort(naturally) : shown,
      hasMore: folders.length > limit || names.length > keyLimit,
      unlisted: Math.max(0, survey.total.keys - inFolders - names.length - Number(Boolean(isMissed))),
      scanned: survey.isComplete ? null : survey.scanned,
      isScanning: folder.isScanning,
    };
  }

  /** Surveys the open folders again, if one pass covers the database. What is shown stays until then. */
  async refresh(goesOn) {
    // Slots may have moved to a node that had none.
    if (this.#nodes.length > 0) this.#nodes = await this.#readNodes();
    for (const [prefix, folder] of this.#folders) {
      if (!folder.isOpen) this.#folders.delete(prefix);
      if (!folder.isOpen || !folder.survey.isComplete || folder.survey.scanned >= KEYS_AT_ONCE) continue;
      const survey = this.#survey(prefix);
      await survey.run(await this.#link(), goesOn);
      if (survey.isComplete) Object.assign(folder, { survey, sorted: null });
    }
  }

  #survey(prefix) {
    return new Survey({ prefix, nodes: this.#nodes, names: NAMES_MAX });
  }
}

/** A scan only adds names, so their numbers tell whether they have to be sorted again. */
function sorted(folder) {
  const { folders, names } = folder.survey;
  if (folder.sorted?.[0].length !== folders.size || folder.sorted[1].length !== names.size)
    folder.sorted = [[...folders.keys()].sort(naturally), [...names].sort(naturally)];
  return folder.sorted;
}
