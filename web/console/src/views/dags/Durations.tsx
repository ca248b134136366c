import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { api, body, type Schema } from "../../api/client";
import { duration } from "../../format";
import { dagHref, hrefWith, useRoute } from "../../route";
import { Meter } from "../../ui/Badge";
import { Chart } from "../../ui/Chart";
import { List } from "../../ui/List";
import { Card } from "../../ui/Page";
import { Empty, Load } from "../../ui/States";
import { Name } from "../../ui/Text";
import { secondsOf } from "./runs";

/** How long a task or a whole run took in one run. */
interface Sample {
  run: Schema["Run"];
  seconds: number;
  failed: boolean;
}

/** Returns the samples by task, and those of whole runs under "". A mapped task lasts from its first item to its last. */
function samplesOf(runs: Schema["Run"][]): Map<string, Sample[]> {
  const all = new Map<string, Sample[]>();
  const add = (task: string, sample: Sample): unknown => all.set(task, [...(all.get(task) ?? []), sample]);
  for (const run of runs) {
    add("", { run, seconds: secondsOf(run) ?? 0, failed: run.phase === "failed" });
    for (const [task, items] of Map.groupBy(run.tasks ?? [], (t) => t.task)) {
      const tries = items.flatMap((t) => t.tries?.at(-1) ?? []);
      const micros = Math.max(...tries.map((t) => t.ended_us)) - Math.min(...tries.map((t) => t.began_us));
      if (tries.length > 0) add(task, { run, seconds: micros / 1e6, failed: items[0]?.phase === "failed" });
    }
  }
  return all;
}

function Figures({ dag, runs }: { dag: string; runs: Schema["Run"][] }): ReactNode {
  const chosen = useRoute().query.get("task");
  const rows = Array.from(samplesOf(runs), ([task, samples]) => {
    const sorted = samples.toSorted((a, b) => a.seconds - b.seconds);
    const median = (sorted[(sorted.length - 1) >> 1]!.seconds + sorted[sorted.length >> 1]!.seconds) / 2;
    return { task, label: task || "Whole run", samples, median, longest: sorted.at(-1)! };
  });
  const shown = rows.find(({ task }) => task === chosen) ?? rows[0];
  if (!shown) return <Empty title="No run of this DAG has ended" />;
  const most = Math.max(...rows.map(({ median }) => median)) || 1;
  return (
    <>
      <Card title={shown.label}>
        <Chart
          label="Duration by run"
          xLabel="Run"
          x={shown.samples.map(({ run }) => run.run.replace("T", " "))}
          series={[{ label: "Duration", values: shown.samples.map(({ seconds }) => seconds) }]}
          format={duration}
          leastBars={10}
        />
      </Card>
      <Card
        title={runs.length === 1 ? "The last run" : `The last ${runs.length} runs`}
        tools={<small>A task counts with its last try.</small>}
        flush
      >
        <List
          label="Durations"
          rows={rows}
          columns={[
            { title: "Task", cell: ({ task, label }) => <Name text={label} to={hrefWith({ task })} /> },
            { title: "Median", cell: ({ median }) => <Meter share={median / most} text={duration(median)} /> },
            { title: "Latest", kind: "number", cell: ({ samples }) => duration(samples.at(-1)?.seconds) },
            {
              title: "Longest",
              kind: "number",
              cell: ({ task, longest }) => (
                <a href={dagHref(dag, longest.run.run, { tab: "gantt", task })}>{duration(longest.seconds)}</a>
              ),
            },
            { title: "Runs", kind: "number", cell: ({ samples }) => samples.length },
            { title: "Failed", kind: "number", cell: ({ samples }) => samples.filter(({ failed }) => failed).length },
          ]}
        />
      </Card>
    </>
  );
}

export default function Durations({ dag: { dag, grid } }: { dag: Schema["DAG"] }): ReactNode {
  const query = useQuery({
    queryKey: ["durations", dag, grid?.flatMap(({ ended }) => ended ?? [])], // too large to read at each task's event
    queryFn: () => body(api.GET("/dags/{dag}/runs", { params: { path: { dag }, query: { limit: 50 } } })),
    placeholderData: (earlier) => earlier,
    gcTime: 0,
  });
  return (
    <Load query={query}>{({ runs }) => <Figures dag={dag} runs={runs.filter(({ ended }) => ended).reverse()} />}</Load>
  );
}
