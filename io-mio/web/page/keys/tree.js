// The keys of a database as a tree by `:`. Names are binary strings.
//
// A folder is surveyed when it is first opened: that takes one pass over the database, so no folder in it is missed.

import { Survey, folderOf } from "../client/survey.js";

export const ROWS_AT_ONCE = 100;
/** More keys of one folder are counted, but not listed. */
const NAMES_MAX = 10_000;

export const naturally = new Intl.Collator("en", { numeric: true }).compare;

export class KeyTree {
  #link;
  #nodes;
  /** By prefix: its survey, its sorted names, how many rows it shows, and whether it is open. */
  #folders = new Map();

  /** `link` gives the connection; `nodes` are as a `Survey` takes them. */
  constructor(link, nodes) {
    this.#link = link;
    this.#nodes = nodes;
  }

  isOpen(prefix) {
    return this.#folders.get(prefix)?.isOpen ?? false;
  }

  close(prefix) {
    this.#folders.get(prefix).isOpen = false;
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
   * the `chosen` key are among them wherever they are in the order.
   */
  list(prefix, chosen) {
    const folder = this.#folders.get(prefix);
    const { survey, limit } = folder;
    const [folders, names] = sorted(folder);
    const keyLimit = Math.max(limit - folders.length, limit / 2);
    const inFolders = folders.reduce((sum, name) => sum + survey.folders.get(name).keys, 0);
    return {
      folders: folders
        .filter((name, index) => index < limit || this.isOpen(name))
        .map((name) => ({ name, ...survey.folders.get(name) })),
      names: names.filter((name, index) => index < keyLimit || name === chosen),
      hasMore: folders.length > limit || names.length > keyLimit,
      unlisted: Math.max(0, survey.total.keys - inFolders - names.length),
      scanned: survey.isComplete ? null : survey.scanned,
      isScanning: folder.isScanning,
    };
  }

  /** A key has been read. If the page had seen it otherwise before, `keys` and `bytes` are the difference. */
  update(name, exists, keys, bytes) {
    for (const [prefix, folder] of this.#folders) {
      if (!name.startsWith(prefix)) continue;
      const [{ survey }, inner] = [folder, folderOf(name, prefix)];
      const isUnknown = exists && inner !== null && !survey.folders.has(inner) && survey.isComplete;
      survey.count(inner, isUnknown ? 1 : keys, bytes);
      if (inner === null && exists) survey.names.add(name);
      if (inner === null && !exists) survey.names.delete(name);
      folder.sorted = null;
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
