import { useQuery } from "@tanstack/react-query";
import { RefreshCw } from "lucide-react";
import type { ReactNode } from "react";
import { api, body } from "../../api/client";
import { needs, useCan } from "../../api/session";
import { dateTime } from "../../format";
import { Badge } from "../../ui/Badge";
import { Button, Filter, useFilter } from "../../ui/Controls";
import { List } from "../../ui/List";
import { Card, Page, Tabs } from "../../ui/Page";
import { Empty, Load } from "../../ui/States";
import { matches, Name } from "../../ui/Text";
import { useSettled } from "../../ui/useSettled";
import { History } from "./History";
import { Nodes } from "./Nodes";

function Audit(): ReactNode {
  const filter = useFilter();
  const audit = useQuery({ queryKey: ["audit"], queryFn: () => body(api.GET("/audit")) });
  const tools = (
    <>
      <Filter label="Filter by user or request" />
      <Button icon={RefreshCw} label="Refresh" onClick={() => void audit.refetch()} />
    </>
  );
  return (
    <Card title={audit.data?.warning ?? "Requests, reads, grants and drops"} tools={tools} flush>
      <Load query={audit}>
        {({ changes }) => (
          <List
            label="Audit log"
            first={50}
            rows={changes
              .filter((e) => matches(filter, e.who, e.what, e.from, ...Object.values(e.with ?? {})))
              .reverse()}
            empty={
              <Empty title="There is no such entry">The audit log records each change, and each read of rows.</Empty>
            }
            columns={[
              { title: "Time", cell: (e) => dateTime(e.at) },
              { title: "Who", cell: (e) => <Name text={e.who} /> },
              { title: "From", cell: (e) => e.from },
              { title: "Request", cell: (e) => <Name text={e.what} /> },
              { title: "Status", cell: (e) => <Badge state={String(e.status)} tone={e.status < 400 ? "ok" : "bad"} /> },
              {
                title: "Details",
                kind: "text",
                cell: (e) =>
                  [...Object.entries(e.with ?? {}).map((pair) => pair.join(": ")), e.error].filter(Boolean).join(" · "),
              },
            ]}
          />
        )}
      </Load>
    </Card>
  );
}

export default function Cluster({ tab, subject }: { tab: string; subject: string }): ReactNode {
  const can = useCan();
  const name = useSettled(useFilter()) || subject;
  const history = (
    <Card
      title={name ? `History of ${name}` : "Jobs, DAGs and tables"}
      tools={<Filter label="Name of a job, DAG or table" />}
      flush
    >
      <History subject={name} />
    </Card>
  );
  return (
    <Page title="Cluster">
      <Tabs
        current={tab}
        tabs={[
          { id: "cluster", label: "Nodes", to: "#cluster", content: <Nodes /> },
          { id: "history", label: "History", to: "#history", content: history },
          can(needs.AuditLog) && { id: "audit", label: "Audit log", to: "#audit", content: <Audit /> },
        ]}
      />
    </Page>
  );
}
