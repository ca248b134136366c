import { useQuery } from "@tanstack/react-query";
import { Send } from "lucide-react";
import type { ReactNode } from "react";
import { api, body, type Schema } from "../../api/client";
import { needs, useCan } from "../../api/session";
import { count, dateTime, rate } from "../../format";
import { href } from "../../route";
import { ActionButton } from "../../ui/Dialog";
import { List } from "../../ui/List";
import { Card, Facts, Page, Tabs } from "../../ui/Page";
import { Empty, Load, Notice } from "../../ui/States";
import { Name } from "../../ui/Text";
import type { TopicPath } from "./kafka";
import { Messages } from "./Messages";
import { healthTab, Trouble, Usage, useDataset } from "./Usage";
import { WriteMessage } from "./WriteMessage";

function Partitions({ topic }: { topic: Schema["Topic"] }): ReactNode {
  return (
    <>
      <Card flush>
        <List
          label="Partitions"
          rows={topic.partitions ?? []}
          columns={[
            { title: "Partition", cell: (p) => p.partition },
            { title: "Leader", cell: (p) => p.leader },
            { title: "First offset", kind: "number", cell: (p) => count(p.start) },
            { title: "End offset", kind: "number", cell: (p) => count(p.end) },
            { title: "Not yet committed", kind: "number", cell: (p) => count(p.end - p.committed) },
            { title: "Newest message", cell: (p) => dateTime(p.newest) },
          ]}
        />
      </Card>
      {Object.keys(topic.config ?? {}).length > 0 && (
        <Card title="Settings">
          <Facts items={Object.entries(topic.config ?? {})} />
        </Card>
      )}
    </>
  );
}

function Consumers({ topic }: { topic: Schema["Topic"] }): ReactNode {
  return (
    <Card flush>
      {topic.problem && <Notice tone="warn">{topic.problem}</Notice>}
      <List
        label="Consumer groups"
        rows={topic.groups ?? []}
        empty={<Empty title="No consumer group has committed an offset" />}
        columns={[
          { title: "Group", cell: (g) => <Name text={g.group} /> },
          { title: "Lag", kind: "number", cell: (g) => count(g.lag) },
          {
            title: "Lag by partition",
            kind: "text",
            cell: (g) => g.offsets?.map((o) => `${o.partition}: ${count(o.lag)}`).join(" · "),
          },
        ]}
      />
    </Card>
  );
}

export default function TopicPage(path: TopicPath): ReactNode {
  const can = useCan();
  const dataset = useDataset(href(["topics", path.connection, path.topic]));
  const query = useQuery({
    queryKey: ["topic", path],
    queryFn: () => body(api.GET("/kafka/{connection}/topics/{topic}", { params: { path } })),
  });
  return (
    <Page
      title={path.topic}
      parent={["Data", "#data"]}
      status={<span className="badge neutral">topic</span>}
      actions={
        <ActionButton text="Write a message" icon={Send} role={needs.WriteMessage} hidden={!query.data}>
          {(close) => <WriteMessage path={path} partitions={query.data?.partitions ?? []} onClose={close} />}
        </ActionButton>
      }
    >
      <Trouble dataset={dataset} />
      <Load query={query}>
        {(topic) => {
          const partitions = topic.partitions ?? [];
          return (
            <>
              <Facts
                large
                items={[
                  ["Partitions", partitions.length],
                  ["Offsets stored", count(partitions.reduce((sum, p) => sum + p.end - p.start, 0))],
                  ["Rate", rate(dataset?.rows_per_second)],
                  ["Highest consumer lag", count(topic.groups?.[0]?.lag)],
                ]}
              />
              <Tabs
                tabs={[
                  can(needs.Messages) && {
                    id: "messages",
                    label: "Messages",
                    content: <Messages path={path} partitions={partitions} />,
                  },
                  { id: "partitions", label: "Partitions", content: <Partitions topic={topic} /> },
                  healthTab(dataset),
                  { id: "consumers", label: "Consumer groups", content: <Consumers topic={topic} /> },
                  { id: "usage", label: "Writers and readers", content: <Usage dataset={dataset} /> },
                ]}
              />
            </>
          );
        }}
      </Load>
    </Page>
  );
}
