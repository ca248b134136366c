import { keepPreviousData, useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { api, body, type Schema } from "../../api/client";
import { dateTime } from "../../format";
import { dagHref, datasetHref, jobHref } from "../../route";
import { Badge, toneOf, toneOfTask } from "../../ui/Badge";
import { List } from "../../ui/List";
import { Empty, Load, Notice } from "../../ui/States";
import { Name } from "../../ui/Text";

function pageOf({ kind, name, id }: Schema["Event"]): string | undefined {
  if (kind === "job") return jobHref(name, { tab: "failures" });
  if (kind === "table") return datasetHref({ kind, name });
  const [dag = "", ...task] = name.split("/");
  return dagHref(dag, id, { task: task.join("/") });
}

/** What happened to one job, DAG or table, or to all. */
export function History({ subject }: { subject: string }): ReactNode {
  const history = useQuery({
    queryKey: ["history", subject],
    queryFn: () => body(api.GET("/history", { params: { query: { of: subject, limit: 500 } } })),
    placeholderData: keepPreviousData,
  });
  return (
    <Load query={history}>
      {({ events, wrong }) => (
        <>
          {wrong && <Notice tone="warn">{wrong.join("\n")}</Notice>}
          <List
            label="History"
            first={50}
            rows={events}
            empty={
              <Empty
                title={
                  subject ? "Nothing has happened to a job, a DAG or a table of this name" : "Nothing has happened yet"
                }
              />
            }
            columns={[
              { title: "Time", cell: (e) => dateTime(e.at) },
              { title: "Kind", cell: (e) => e.kind },
              { title: "Name", cell: (e) => <Name text={e.name} to={pageOf(e)} /> },
              {
                title: "What",
                cell: (e) => <Badge state={e.what} tone={(e.kind === "job" ? toneOf : toneOfTask)(e.what)} />,
              },
              {
                title: "Details",
                kind: "text",
                cell: (e) => (
                  <span className="clamp" title={e.text}>
                    {[e.id, e.by, e.text].filter(Boolean).join(" · ")}
                  </span>
                ),
              },
            ]}
          />
        </>
      )}
    </Load>
  );
}
