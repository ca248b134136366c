import { keepPreviousData, useMutation, useQuery } from "@tanstack/react-query";
import { ChevronLeft, ChevronRight } from "lucide-react";
import type { ReactNode } from "react";
import { api, body, type Schema } from "../../api/client";
import type { TableName } from "../../api/queries";
import { dateTime, daysAgo } from "../../format";
import { go, hrefWith, setQuery, useRoute } from "../../route";
import { Button } from "../../ui/Controls";
import { List } from "../../ui/List";
import { Card } from "../../ui/Page";
import { Empty, Failure, Load } from "../../ui/States";
import { Name } from "../../ui/Text";

const commits = (path: TableName, query: { before?: number; limit: number }): Promise<Schema["TableHistory"]> =>
  body(api.GET("/databases/{database}/tables/{table}/history", { params: { path, query } }));

/** Finds the last version that was committed before a time, by bisection, because a day can have 86,400 commits. */
async function versionBefore(name: TableName, newest: number, time: Date): Promise<number> {
  let found: number | undefined;
  for (let [low, high] = [0, newest]; low <= high;) {
    const middle = Math.floor((low + high) / 2);
    const [commit] = (await commits(name, { before: middle + 1, limit: 1 })).commits;
    if (commit && Date.parse(commit.time) >= time.getTime()) high = middle - 1;
    else [found, low] = [commit?.version, middle + 1]; // the log no longer has older commits if it lacks this one
  }
  if (found === undefined) throw new Error(`The table has no version from before ${dateTime(time.getTime())}.`);
  return found;
}

/** Steps through the versions of a table. */
export function Stepper({ name, version, newest }: { name: TableName; version: number; newest: number }): ReactNode {
  const show = (chosen?: number): void => go(hrefWith({ version: chosen, offset: "" }));
  const travel = useMutation({ mutationFn: (time: Date) => versionBefore(name, newest, time), onSuccess: show });
  const pinned = useRoute().query.has("version");
  return (
    <>
      <div className="row" role="group" aria-label="Version">
        <Button
          icon={ChevronLeft}
          label="Previous version"
          disabled={version === 0}
          onClick={() => show(version - 1)}
        />
        <span>
          Version <strong>{version}</strong> of {newest}
        </span>
        <Button
          icon={ChevronRight}
          label="Next version"
          disabled={version >= newest}
          onClick={() => show(version + 1)}
        />
        <Button disabled={!pinned} onClick={() => show()}>
          Newest
        </Button>
        <Button
          busy={travel.isPending}
          title="The last version before midnight"
          onClick={() => travel.mutate(daysAgo(0))}
        >
          Yesterday
        </Button>
        <label className="inline-field">
          As of
          <input
            type="datetime-local"
            onChange={({ target }) => /^[2-9]/.test(target.value) && travel.mutate(new Date(target.value))}
          />
        </label>
      </div>
      {travel.error && <Failure key={version} error={travel.error} />}
    </>
  );
}

export function Versions({ name, newest }: { name: TableName; newest: number }): ReactNode {
  const before = Number(useRoute().query.get("before")) || undefined;
  const history = useQuery({
    queryKey: ["commits", name, before ?? newest + 1],
    queryFn: () => commits(name, { before, limit: 50 }),
    placeholderData: keepPreviousData,
  });
  const pairs = (values?: Record<string, string>): string =>
    Object.entries(values ?? {})
      .filter(([, value]) => value !== "0")
      .map((pair) => pair.join(": "))
      .join(" · ");
  return (
    <Card flush>
      <Load query={history}>
        {({ commits, next }) => (
          <>
            <List
              label="Versions"
              rows={commits}
              empty={<Empty title="The log has no such versions" />}
              columns={[
                {
                  title: "Version",
                  cell: (c) => <a href={hrefWith({ tab: "", version: c.version, offset: "" })}>Version {c.version}</a>,
                },
                { title: "Time", cell: (c) => dateTime(c.time) },
                { title: "Operation", cell: (c) => c.operation },
                { title: "Writer", cell: (c) => <Name text={c.writer} /> },
                { title: "Figures", kind: "text", cell: (c) => <span className="clamp">{pairs(c.metrics)}</span> },
              ]}
            />
            {(before ?? next) && (
              <div className="card-foot">
                <Button disabled={!before} onClick={() => setQuery({ before: "" })}>
                  Newest
                </Button>
                <Button disabled={!next} onClick={() => setQuery({ before: next })}>
                  Older
                </Button>
              </div>
            )}
          </>
        )}
      </Load>
    </Card>
  );
}
