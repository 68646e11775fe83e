// The vector of a query: typed as numbers, or taken from a key.

import { toText, unescapeBytes } from "../client/bytes.js";

const COMPONENTS = {
  BFLOAT16: (numbers) => Uint16Array.from(numbers, (number) => toShortFloat(number, 8)),
  FLOAT16: (numbers) => Uint16Array.from(numbers, (number) => toShortFloat(number, 5)),
  FLOAT32: (numbers) => Float32Array.from(numbers),
  FLOAT64: (numbers) => Float64Array.from(numbers),
  INT8: (numbers) => exactly(Int8Array, numbers),
  UINT8: (numbers) => exactly(Uint8Array, numbers),
};

/** The bytes for a vector field. `text` is a JSON array, or else the name of a key that has the field. */
export async function readVector(connection, index, field, text) {
  if (text.startsWith("[")) return encodeVector(JSON.parse(text), field.component);
  const value = await connection.call(index.isJson ? "JSON.GET" : "HGET", unescapeBytes(text), field.source);
  const vector = value && index.isJson ? JSON.parse(toText(value))[0] : value;
  if (!vector) throw new Error("There is no such key, or it has no vector in this field.");
  return index.isJson ? encodeVector(vector, field.component) : vector;
}

export function encodeVector(numbers, component) {
  if (!Array.isArray(numbers) || !numbers.every(Number.isFinite)) throw new Error("A vector is an array of numbers.");
  return new Uint8Array(COMPONENTS[component](numbers).buffer);
}

function exactly(Integers, numbers) {
  const integers = Integers.from(numbers);
  const at = numbers.findIndex((number, index) => number !== integers[index]);
  if (at >= 0) throw new Error(`${numbers[at]} is not an integer of this field's type.`);
  return integers;
}

/** The bits of a 16-bit float with so many bits of exponent. */
function toShortFloat(number, exponentBits) {
  const [fractionBits, leastExponent] = [15 - exponentBits, 2 - 2 ** (exponentBits - 1)];
  const exponent = Math.max(Math.floor(Math.log2(Math.abs(number))), leastExponent);
  // The leading one, which subnormal numbers lack, adds the last 1 to the exponent.
  const digits = Math.round(Math.abs(number) * 2 ** (fractionBits - exponent));
  const infinity = 2 ** 15 - 2 ** fractionBits;
  return (number < 0 ? 2 ** 15 : 0) + Math.min((exponent - leastExponent) * 2 ** fractionBits + digits, infinity);
}
