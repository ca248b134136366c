import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { api, body, type Schema } from "../../api/client";
import { dateTime, percent, short } from "../../format";
import { href } from "../../route";
import { Chart, type Series } from "../../ui/Chart";
import { Card } from "../../ui/Page";
import { Empty, Load, Notice } from "../../ui/States";

type Counts = Schema["DatasetCounts"];

const mostSeries = 5;

/** Returns the series with the most bad rows, each as a share of the rows of its hour. */
function sharesOf({ rows }: Counts, all: Schema["CountSeries"][] = []): Series[] {
  return largest(all).map(({ label, values }) => ({
    label,
    values: values.map((n, i) => (n === null || !rows[i] ? null : n / rows[i])),
  }));
}

function largest(all: Schema["CountSeries"][] = []): Series[] {
  const total = ({ values }: Series): number => values.reduce<number>((sum, n) => sum + (n ?? 0), 0);
  return all
    .map(({ name, values }) => ({ label: name, values }))
    .sort((a, b) => total(b) - total(a))
    .slice(0, mostSeries);
}

/** The rows, nulls and violations of a dataset by the hour, with the applies of its project. */
export default function Health({ dataset }: { dataset: Schema["LineageDataset"] }): ReactNode {
  const project = dataset.projects?.[0] ?? "";
  const counts = useQuery({
    queryKey: ["counts", dataset.id],
    queryFn: () => body(api.GET("/lineage/counts", { params: { query: { dataset: dataset.id } } })),
  });
  const history = useQuery({
    queryKey: ["deployments", project, "history"],
    queryFn: () => body(api.GET("/projects/{project}/history", { params: { path: { project } } })),
  });
  return (
    <>
      {dataset.unchecked && (
        <Notice>
          {dataset.unchecked.map((what) => (
            <div key={what}>Not checked: {what}.</div>
          ))}
        </Notice>
      )}
      <Load query={counts}>
        {(c) => {
          if (c.times.length === 0) return <Empty title="No job has counted its rows yet" />;
          const applies = (history.data?.revisions ?? []).filter(
            ({ state, applied }) => state !== "applying" && Date.parse(applied) / 1000 >= c.times[0]!,
          );
          const marks = { at: applies.map(({ applied }) => Date.parse(applied) / 1000), until: c.times.at(-1)! + 3600 };
          const charts = [
            { label: "Rows in each hour", format: short, series: [{ label: "Rows", values: c.rows }] },
            { label: "Share of nulls", format: percent, series: sharesOf(c, c.nulls), none: "No column has had nulls" },
            { label: "Violations of expectations", format: short, series: largest(c.violations), none: "It has none" },
          ].slice(0, dataset.dataset.kind === "topic" ? 1 : undefined);
          return (
            <>
              <div className="columns">
                {charts.map(({ none, ...chart }) => (
                  <Card key={chart.label} title={chart.label}>
                    {chart.series.length ? (
                      <Chart time x={c.times} marks={marks} {...chart} />
                    ) : (
                      <Empty title={none!} />
                    )}
                  </Card>
                ))}
              </div>
              {applies.length > 0 && (
                <p className="row">
                  <small>Dashed lines mark the applies:</small>
                  {applies.slice(0, 10).map(({ revision, applied }) => (
                    <a key={revision} href={href(["deployments", project])}>
                      {dateTime(applied)}
                    </a>
                  ))}
                </p>
              )}
            </>
          );
        }}
      </Load>
    </>
  );
}
