// Reads that several views share. The first element of a query's key says which events outdate it: see events.ts.
import { QueryClient, useQuery, type UseQueryResult } from "@tanstack/react-query";
import { api, body, hasCode, ofJob, type Schema } from "./client";

export const queries = new QueryClient({
  defaultOptions: {
    queries: {
      networkMode: "always", // a browser without a network still reaches localhost
      refetchOnWindowFocus: false,
      refetchOnReconnect: false,
      retry: (failures, error) => failures < 3 && hasCode(error, "unavailable", "no_response"),
    },
    mutations: { networkMode: "always" },
  },
});

/** Marks a query that the audit log records, or that is costly. Only the user repeats it. */
export const onDemand = { meta: { onDemand: true }, gcTime: 0 };

export const lineageQuery = {
  queryKey: ["lineage"],
  queryFn: (): Promise<Schema["Lineage"]> => body(api.GET("/lineage")),
  staleTime: 2000,
};

export const useLineage = (): UseQueryResult<Schema["Lineage"]> => useQuery(lineageQuery);

export const useJob = (job: string): UseQueryResult<Schema["Job"]> =>
  useQuery({
    queryKey: ["job", job],
    queryFn: () => body(api.GET("/jobs/{id}", ofJob(job))),
    refetchInterval: 10_000, // An idle job has no checkpoints whose events would refresh it.
  });

export const useWorkspace = (): UseQueryResult<Schema["Workspace"]> =>
  useQuery({ queryKey: ["workspace"], queryFn: () => body(api.GET("/workspace")) });

export const useProjects = (): UseQueryResult<Schema["Projects"]> =>
  useQuery({ queryKey: ["projects"], queryFn: () => body(api.GET("/projects")), staleTime: 10_000 });

async function allPages<P extends { next?: string }>(
  read: (query: { after?: string; limit: number }) => Promise<P>,
): Promise<P[]> {
  const pages: P[] = [];
  do pages.push(await read({ after: pages.at(-1)?.next, limit: 1000 }));
  while (pages.at(-1)?.next);
  return pages;
}

export interface TableName {
  database: string;
  table: string;
}

async function listTables(): Promise<TableName[]> {
  const databases = await allPages((query) => body(api.GET("/databases", { params: { query } })));
  const lists = [];
  for (const database of databases.flatMap((page) => page.names)) {
    const pages = await allPages((query) =>
      body(api.GET("/databases/{database}/tables", { params: { path: { database }, query } })),
    );
    lists.push(pages.flatMap((page) => page.names.map((table) => ({ database, table }))));
  }
  return lists.flat();
}

export const tablesQuery = { queryKey: ["tables"], queryFn: listTables, staleTime: 15_000 };

export const useTables = (): UseQueryResult<TableName[]> => useQuery(tablesQuery);

export interface TopicList {
  topics: (Schema["TopicSummary"] & { connection: string })[];
  /** Why the topics of some connections are missing. */
  errors: Error[];
}

async function listTopics(): Promise<TopicList> {
  const { connections } = await body(api.GET("/connections"));
  const results = await Promise.allSettled(
    connections
      .filter(({ kind }) => kind === "kafka")
      .map(async ({ name: connection }) => {
        const pages = await allPages((query) =>
          body(api.GET("/kafka/{connection}/topics", { params: { path: { connection }, query } })),
        );
        return pages.flatMap((page) => page.topics.map((topic) => ({ ...topic, connection })));
      }),
  );
  return {
    topics: results.flatMap((result) => (result.status === "fulfilled" ? result.value : [])),
    errors: results.flatMap((result) => (result.status === "rejected" ? (result.reason as Error) : [])),
  };
}

export const useTopics = (): UseQueryResult<TopicList> =>
  useQuery({ queryKey: ["topics"], queryFn: listTopics, staleTime: 5000 });
