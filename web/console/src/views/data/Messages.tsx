import { useInfiniteQuery } from "@tanstack/react-query";
import { RefreshCw, Search } from "lucide-react";
import { useEffect, useMemo, useState, type ReactNode } from "react";
import type { Schema } from "../../api/client";
import { onDemand, queries } from "../../api/queries";
import { dateTime, plural } from "../../format";
import { setQuery, useRoute } from "../../route";
import { Button, Select } from "../../ui/Controls";
import { Grid } from "../../ui/Grid";
import { Card } from "../../ui/Page";
import { Empty, Failure, Loading } from "../../ui/States";
import type { Rows } from "../../ui/values";
import { decode, partitionOptions, readMessages, type TopicPath } from "./kafka";

const pageSize = 200;

function rowsOf(messages: Schema["Message"][]): Rows {
  return {
    columns: ["value", "key", "time", "partition", "offset", "headers"].map((name) => ({ name })),
    rows: messages.map((m) => [
      decode(m.value),
      decode(m.key),
      dateTime(m.timestamp),
      m.partition,
      m.offset,
      m.headers?.map(({ key, value }) => `${key}=${decode(value)}`).join("\n") ?? "",
    ]),
  };
}

/** Reads the first page again. */
export const reloadMessages = (): void => void queries.resetQueries({ queryKey: ["messages"] });

function Results({ path, request }: { path: TopicPath; request: Schema["MessagesRequest"] }): ReactNode {
  const { search, partition } = request;
  const forward = (request.offset ?? request.timestamp) !== undefined;
  const [wanted, setWanted] = useState(pageSize);
  const { data, error, isFetching, hasNextPage, fetchNextPage } = useInfiniteQuery({
    queryKey: ["messages", path, request],
    queryFn: ({ pageParam: rest, signal }) =>
      readMessages(path, { ...request, rest, paged: true, limit: pageSize }, signal),
    initialPageParam: undefined as Schema["Messages"]["rest"],
    getNextPageParam: (page) => page.rest,
    ...onDemand,
  });
  const table = useMemo(() => {
    const all = data?.pages.flatMap((page) => page.messages) ?? [];
    all.sort((a, b) => (partition === undefined && a.timestamp - b.timestamp) || a.offset - b.offset);
    return rowsOf(forward ? all : all.reverse());
  }, [data, forward, partition]);
  const found = table.rows.length;
  // The server searches a part of the topic for each request.
  const searching = search !== undefined && hasNextPage && found < wanted && !error;
  useEffect(() => {
    if (searching && !isFetching) void fetchNextPage();
  }, [searching, isFetching, fetchNextPage, data]);
  if (!data) return error ? <Failure error={error} retry={reloadMessages} /> : <Loading />;
  const left = data.pages.at(-1)?.rest?.reduce((sum, { from, to }) => sum + to - from, 0);
  const more = (): void => {
    setWanted(found + pageSize);
    void fetchNextPage({ cancelRefetch: false });
  };
  return (
    <>
      {found > 0 ? (
        <Grid label="Messages" data={table} />
      ) : (
        !hasNextPage && (
          <Empty title={search ? "No message here has this text" : "There is no committed message here"} />
        )
      )}
      {error && <Failure error={error} />}
      <div className="card-foot">
        <span role="status">
          {plural(found, "message")}, {forward ? "oldest" : "newest"} first.{" "}
          {left ? `${plural(left, "offset")} left to ${search ? "search" : "read"}.` : "There are no more."}
        </span>
        {searching ? (
          <Button onClick={() => setWanted(0)}>Stop searching</Button>
        ) : (
          hasNextPage && (
            <Button busy={isFetching} onClick={more}>
              {search ? "Search" : "Read"} {forward ? "newer" : "older"} messages
            </Button>
          )
        )}
      </div>
    </>
  );
}

function startOf({ offset, timestamp }: Schema["MessagesRequest"]): string {
  if (offset !== undefined) return "offset";
  return timestamp === undefined ? "newest" : timestamp === 0 ? "oldest" : "time";
}

/** The form is sent as a whole, because the audit log records each read. */
function Selection({
  request,
  partitions,
}: {
  request: Schema["MessagesRequest"];
  partitions: Schema["Partition"][];
}): ReactNode {
  const formOf = (): Record<"search" | "partition" | "start" | "offset" | "time", string> => ({
    search: request.search ?? "",
    partition: `${request.partition ?? ""}`,
    start: startOf(request),
    offset: `${request.offset ?? 0}`,
    time: dateTime(request.timestamp || new Date().getTime() - 3_600_000).replace(" ", "T"),
  });
  const [form, setForm] = useState(formOf);
  const [shown, setShown] = useState(request);
  if (shown !== request) {
    setShown(request);
    setForm(formOf);
  }
  const { search, start, offset, time } = form;
  const partition = form.partition || (start === "offset" ? "0" : "");
  return (
    <form
      className="row"
      role="search"
      onSubmit={(event) => {
        event.preventDefault();
        const before = location.hash;
        setQuery({
          search,
          partition,
          offset: start === "offset" ? offset : "",
          timestamp: start === "time" ? Math.max(0, Date.parse(time)) : start === "oldest" ? 0 : "",
        });
        if (location.hash === before) reloadMessages();
      }}
    >
      <input
        className="filter"
        type="search"
        aria-label="Text in a key, value or header"
        placeholder="Text in a key, value or header"
        value={search}
        onChange={(event) => setForm({ ...form, search: event.target.value })}
      />
      <Select
        label="Partition"
        value={partition}
        options={partitionOptions(partitions, "All").slice(start === "offset" ? 1 : 0)}
        onChange={(partition) => setForm({ ...form, partition })}
      />
      <Select
        label="From"
        value={start}
        options={[
          ["newest", "Newest"],
          ["oldest", "Oldest"],
          ["time", "A time"],
          ["offset", "An offset"],
        ]}
        onChange={(start) => setForm({ ...form, start })}
      />
      {start === "time" && (
        <input
          type="datetime-local"
          aria-label="Time, in your time zone"
          required
          step={1}
          max="9999-12-31T00:00"
          value={time}
          onChange={(event) => setForm({ ...form, time: event.target.value })}
        />
      )}
      {start === "offset" && (
        <input
          type="number"
          aria-label="Offset"
          required
          min={0}
          value={offset}
          onChange={(event) => setForm({ ...form, offset: event.target.value })}
        />
      )}
      <Button type="submit" icon={search ? Search : RefreshCw}>
        {search ? "Search" : "Read"}
      </Button>
    </form>
  );
}

export function Messages({ path, partitions }: { path: TopicPath; partitions: Schema["Partition"][] }): ReactNode {
  const { query } = useRoute();
  const request = useMemo(() => {
    const [partition, offset, timestamp] = ["partition", "offset", "timestamp"].map((name) =>
      /^\d+$/.test(query.get(name) ?? "") ? Number(query.get(name)) : undefined,
    );
    return { partition, offset, timestamp, search: query.get("search") || undefined };
  }, [query]);
  return (
    <Card tools={<Selection request={request} partitions={partitions} />} flush>
      <Results key={query.toString()} path={path} request={request} />
    </Card>
  );
}
