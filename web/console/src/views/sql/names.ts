import type { TableName } from "../../api/queries";

const reserved = new Set(
  "all and as by case default end from group in join limit not null on or order select table to union user when where with".split(
    " ",
  ),
);

export type Dialect = "duckdb" | "spark" | "flink";

/** Quotes a name for a statement, unless it needs no quotes. */
export function identifier(name: string, dialect: Dialect = "duckdb"): string {
  const quote = dialect === "duckdb" ? '"' : "`";
  return /^[a-z_][a-z0-9_]*$/i.test(name) && !reserved.has(name.toLowerCase())
    ? name
    : quote + name.replaceAll(quote, quote + quote) + quote;
}

export function selectAll({ database, table }: TableName, version?: string | null, dialect?: Dialect): string {
  const travel = version ? ` VERSION AS OF ${Number(version)}` : "";
  return `SELECT *\nFROM ${identifier(database, dialect)}.${identifier(table, dialect)}${travel}`;
}

/** Returns the editor's query for all rows of a table. Only one with quoted names needs a certain dialect. */
export function linkTo(name: TableName, version?: string | null): Record<string, string> {
  const q = selectAll(name, version);
  return q.includes('"') ? { q, dialect: "duckdb" } : { q };
}
