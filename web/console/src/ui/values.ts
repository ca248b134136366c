// The values of users' rows, as parseExactly returns them.
import { LosslessNumber, stringify } from "lossless-json";

export interface Rows {
  columns: { name: string; type?: string }[];
  rows: unknown[][];
}

export const isNumber = (value: unknown): boolean => typeof value === "number" || value instanceof LosslessNumber;

export function textOf(value: unknown, indent?: number): string {
  return typeof value === "string" ? value : (stringify(value, null, indent) ?? "");
}

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null && !Array.isArray(value) && !isNumber(value);

/** Makes a column of each field that some object has. Any other value goes into the column "value". */
export function rowsOfObjects(values: unknown[]): Rows {
  const objects = values.map((value) => new Map(Object.entries(isObject(value) ? value : { value })));
  const names = [...new Set(objects.flatMap((object) => [...object.keys()]))];
  return {
    columns: names.map((name) => ({ name })),
    rows: objects.map((object) => names.map((name) => object.get(name))),
  };
}
