import { keepPreviousData, useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { api, body } from "../../api/client";
import { bytes, duration, percent, rate, short } from "../../format";
import { setQuery, useRoute } from "../../route";
import { Chart } from "../../ui/Chart";
import { Segments } from "../../ui/Controls";
import { Card } from "../../ui/Page";
import { Empty, Load } from "../../ui/States";

export default function Trends({ job }: { job: string }): ReactNode {
  const minutes = Number(useRoute().query.get("minutes") ?? 60);
  const trends = useQuery({
    queryKey: ["trends", job, minutes],
    queryFn: () => body(api.GET("/jobs/{id}/trends", { params: { path: { id: job }, query: { minutes } } })),
    placeholderData: keepPreviousData,
  });
  return (
    <>
      <div className="row">
        <Segments
          label="Time range"
          value={minutes}
          options={[
            [15, "15 minutes"],
            [60, "1 hour"],
            [360, "6 hours"],
            [1440, "24 hours"],
          ]}
          onChange={(m) => setQuery({ minutes: m })}
        />
      </div>
      <Load query={trends}>
        {(t) => {
          const charts = [
            {
              label: "Throughput",
              format: rate,
              series: [
                { label: "Rows in", values: t.rows_in_per_second },
                { label: "Rows out", values: t.rows_out_per_second },
              ],
            },
            {
              label: "Load",
              format: percent,
              atLeast: 1,
              series: [
                { label: "Computing", values: t.load },
                { label: "Backpressured", values: t.backpressured },
              ],
            },
            { label: "Lag", format: short, series: [{ label: "Records to read", values: t.lag }] },
            {
              label: "Event time",
              format: duration,
              series: [{ label: "Behind the clock", values: t.watermark_lag_seconds }],
            },
            { label: "Checkpoints", format: duration, series: [{ label: "Duration", values: t.checkpoint_seconds }] },
            { label: "State", format: bytes, series: [{ label: "Size", values: t.state_bytes }] },
            { label: "Restarts", format: short, atLeast: 4, series: [{ label: "Restarts", values: t.restarts }] },
          ].filter(({ series }) => series.some(({ values }) => values.some((value) => value !== null)));
          if (charts.length === 0)
            return <Empty title="There are no figures for this time">They are recorded while the job runs.</Empty>;
          return (
            <div className="columns">
              {charts.map((chart) => (
                <Card key={chart.label} title={chart.label}>
                  <Chart time x={t.times} {...chart} />
                </Card>
              ))}
            </div>
          );
        }}
      </Load>
    </>
  );
}
