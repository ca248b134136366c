import { useQuery } from "@tanstack/react-query";
import { RefreshCw } from "lucide-react";
import type { ReactNode } from "react";
import { api, body, type Schema } from "../../api/client";
import { onDemand } from "../../api/queries";
import { needs, useCan } from "../../api/session";
import { count, dateTime, rate } from "../../format";
import { href, setQuery, useRoute } from "../../route";
import { Button, Select } from "../../ui/Controls";
import { Grid } from "../../ui/Grid";
import { List } from "../../ui/List";
import { Card, Facts, Page, Tabs } from "../../ui/Page";
import { Empty, Load, Notice } from "../../ui/States";
import { Name } from "../../ui/Text";
import { useSettled } from "../../ui/useSettled";
import type { Rows } from "../../ui/values";
import { Trouble, Usage, useDataset } from "./Usage";

interface Path {
  connection: string;
  topic: string;
}

/** Returns bytes as text if they are UTF-8, and otherwise in hexadecimal. */
function decode(base64: string | null): string | null {
  if (base64 === null) return null;
  const bytes = Uint8Array.from(atob(base64), (c) => c.charCodeAt(0));
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return `binary: ${Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ")}`;
  }
}

function rowsOf(messages: Schema["Message"][]): Rows {
  const headersOf = (m: Schema["Message"]): string =>
    m.headers?.map(({ key, value }) => `${key}=${decode(value)}`).join("\n") ?? "";
  return {
    columns: ["value", "key", "time", "partition", "offset", "headers"].map((name) => ({ name })),
    rows: messages.map((m) => [
      decode(m.value),
      decode(m.key),
      dateTime(m.timestamp),
      m.partition,
      m.offset,
      headersOf(m),
    ]),
  };
}

function Messages({ path, partitions }: { path: Path; partitions: Schema["Partition"][] }): ReactNode {
  const { query } = useRoute();
  const partition = query.get("partition") ?? "";
  const offset = query.get("offset") ?? "";
  const from = useSettled(offset);
  const request = {
    partition: partition ? Number(partition) : undefined,
    offset: partition && from ? Number(from) : undefined,
    limit: 200,
  };
  const messages = useQuery({
    queryKey: ["messages", path, request],
    queryFn: async () => {
      const { messages } = await body(
        api.POST("/kafka/{connection}/topics/{topic}/messages", { params: { path }, body: request }),
      );
      return rowsOf(request.offset === undefined ? messages.reverse() : messages);
    },
    ...onDemand,
  });
  const tools = (
    <>
      <Select
        label="Partition"
        value={partition}
        options={[["", "All"], ...partitions.map((p): [string, string] => [`${p.partition}`, `${p.partition}`])]}
        onChange={(p) => setQuery({ partition: p, offset: "" })}
      />
      {partition && (
        <label className="inline-field">
          From offset{" "}
          <input type="number" min={0} value={offset} onChange={(event) => setQuery({ offset: event.target.value })} />
        </label>
      )}
      <Button icon={RefreshCw} busy={messages.isFetching} onClick={() => void messages.refetch()}>
        Refresh
      </Button>
    </>
  );
  return (
    <Card
      title={request.offset === undefined ? "Newest messages" : `Messages from offset ${request.offset}`}
      tools={tools}
      flush
    >
      <Load query={messages}>
        {(data) =>
          data.rows.length ? (
            <Grid label="Messages" data={data} />
          ) : (
            <Empty title="There is no committed message here" />
          )
        }
      </Load>
    </Card>
  );
}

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

export default function TopicPage(path: Path): ReactNode {
  const can = useCan();
  const dataset = useDataset(href(["topics", path.connection, path.topic]));
  const query = useQuery({
    queryKey: ["topic", path],
    queryFn: () => body(api.GET("/kafka/{connection}/topics/{topic}", { params: { path } })),
  });
  return (
    <Page title={path.topic} parent={["Data", "#data"]} status={<span className="badge neutral">topic</span>}>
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
