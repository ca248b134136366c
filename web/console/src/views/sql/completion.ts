import type { Completion, CompletionContext, CompletionResult, CompletionSource } from "@codemirror/autocomplete";
import { PostgreSQL, schemaCompletionSource, sql, SQLDialect } from "@codemirror/lang-sql";
import type { Extension } from "@codemirror/state";
import { api, body } from "../../api/client";
import { queries, tablesQuery, type TableName } from "../../api/queries";
import { identifier, type Dialect } from "./names";

const keywords =
  "select from where group by order having limit offset join left right full inner outer cross on using as and or not in is null like between case when then else end " +
  "distinct union all except intersect with over partition qualify window interval cast asc desc create replace table view materialized insert into values update set " +
  "delete merge describe history show tables version of timestamp true false";

const mostTables = 12; // whose columns are read

async function columnsOf(path: TableName, dialect: Dialect): Promise<Completion[]> {
  const { columns } = await queries.fetchQuery({
    queryKey: ["table", path, "columns"],
    queryFn: () => body(api.GET("/databases/{database}/tables/{table}", { params: { path } })),
    staleTime: 30_000,
  });
  return columns.map(({ name, type }) => ({ label: name, detail: type, apply: identifier(name, dialect), boost: 1 }));
}

/** Returns the columns of all tables. Only those that the text names have any. What cannot be read is not offered. */
async function catalogFor({ state }: CompletionContext, dialect: Dialect): Promise<Map<TableName, Completion[]>> {
  const tables = await queries.fetchQuery(tablesQuery).catch(() => []);
  const words = new Set(
    state.doc
      .toString()
      .toLowerCase()
      .match(/[\p{L}\p{N}_]+/gu),
  );
  const named = tables
    .filter(({ database, table }) => words.has(table) && (database === "default" || words.has(database)))
    .slice(0, mostTables);
  const columns = await Promise.all(named.map((name) => columnsOf(name, dialect).catch(() => [])));
  return new Map(tables.map((name) => [name, columns[named.indexOf(name)] ?? []]));
}

function languageOf(name: Dialect, dialect: SQLDialect): Extension {
  const qualified = async (context: CompletionContext): Promise<CompletionResult | null> => {
    const databases = Map.groupBy(await catalogFor(context, name), ([{ database }]) => database);
    const schema = Object.fromEntries(
      [...databases].map(([database, tables]) => [
        database,
        Object.fromEntries(tables.map(([{ table }, columns]) => [table, columns])),
      ]),
    );
    return schemaCompletionSource({ dialect, schema, defaultSchema: databases.has("default") ? "default" : undefined })(
      context,
    );
  };
  const bare = async (context: CompletionContext): Promise<CompletionResult | null> => {
    const word = context.matchBefore(/[\p{L}\p{N}_.']*/u);
    if (!word || /[.']/.test(word.text) || (!word.text && !context.explicit)) return null;
    return { from: word.from, options: [...(await catalogFor(context, name)).values()].flat() };
  };
  const support = sql({ dialect, upperCaseKeywords: true });
  return [
    support,
    [qualified, bare].map((autocomplete: CompletionSource) => support.language.data.of({ autocomplete })),
  ];
}

const spark = languageOf(
  "spark",
  SQLDialect.define({ keywords, types: "", identifierQuotes: "`", doubleQuotedStrings: true, backslashEscapes: true }),
);

/** SQL with completion of tables, and of the columns of those that the text names. */
export const languages: Record<Dialect, Extension> = {
  duckdb: languageOf("duckdb", SQLDialect.define({ ...PostgreSQL.spec, keywords, types: "" })),
  spark,
  flink: spark,
};
