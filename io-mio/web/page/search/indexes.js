// What FT.INFO says about an index, and how that is shown.

import { toText } from "../client/bytes.js";
import { toObject } from "../client/resp.js";
import { facts, table, wide } from "../ui/dom.js";
import { count, keyName, percent, preview, size } from "../ui/format.js";

const NAMING = ["identifier", "attribute", "type"];
const number = (value) => Number(toText(value ?? 0));

/** `info` is the reply of FT.INFO. */
export function toIndex(name, info) {
  const about = toObject(info);
  const definition = toObject(about.index_definition);
  return {
    name,
    isJson: toText(definition.key_type) === "JSON",
    prefixes: definition.prefixes,
    fields: about.attributes.map(toField),
    documents: number(about.num_docs),
    bytes: number(about.total_index_memory_sz_mb) * 1024 * 1024,
    built: number(about.indexing) ? number(about.percent_indexed) : null,
    failures: number(about.hash_indexing_failures),
    errors: toObject(about["Index Errors"] ?? []),
  };
}

function toField(pairs) {
  const about = toObject(pairs);
  const options = pairs.filter(([name]) => !NAMING.includes(toText(name)));
  return {
    name: about.attribute,
    source: about.identifier,
    type: toText(about.type),
    options: options.flatMap(([name, value]) =>
      Array.isArray(value) ? value.map(toText) : `${toText(name)} ${toText(value)}`,
    ),
    component: about.data_type && toText(about.data_type),
  };
}

export function describe(index) {
  const prefixes = index.prefixes.filter((prefix) => prefix.length > 0);
  const failure = () =>
    ["last indexing error key", "last indexing error"].map((name) => toText(index.errors[name])).join(": ");
  return [
    facts([
      ["Keys", index.isJson ? "JSON" : "hashes"],
      ["Prefixes", prefixes.map(keyName).join(", ") || "any"],
      ["Documents", count(index.documents)],
      ["Memory", size(index.bytes)],
      index.built !== null && ["Built", percent(index.built)],
      index.failures > 0 && ["Failures", count(index.failures)],
      index.failures > 0 && ["Last failure", failure()],
    ]),
    table(
      "Fields",
      ["Field", "From", "Type", wide("Options")],
      index.fields.map((field) => [preview(field.name), preview(field.source), field.type, field.options.join(", ")]),
    ),
  ];
}
