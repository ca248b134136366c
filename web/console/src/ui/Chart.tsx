import { useEffect, useRef, type ReactNode } from "react";
import uPlot from "uplot";
import { dateTime } from "../format";
import { useTheme } from "../theme";

export interface Series {
  label: string;
  values: (number | null)[];
}

interface Props {
  label: string;
  /** Ascending numbers, or seconds since 1970 if time is set. Texts make a bar chart. */
  x: number[] | string[];
  xLabel?: string;
  time?: boolean;
  series: Series[];
  /** It must not change between renderings. */
  format: (value: number | null) => string;
  /** The top of the y axis, unless a value is higher. */
  atLeast?: number;
  height?: number;
  /** Leaves room for so many bars, so that a few do not fill the chart. */
  leastBars?: number;
  /** Times that get a dashed line, and the time at which the x axis ends. */
  marks?: { at: number[]; until: number };
}

const seriesColors = 5;

function drawMarks(plot: uPlot, times: number[], color: string): void {
  const { ctx, bbox } = plot;
  ctx.save();
  ctx.strokeStyle = color;
  ctx.lineWidth = devicePixelRatio;
  ctx.setLineDash([4, 4]);
  ctx.beginPath();
  for (const x of times.map((at) => plot.valToPos(at, "x", true))) {
    ctx.moveTo(x, bbox.top);
    ctx.lineTo(x, bbox.top + bbox.height);
  }
  ctx.stroke();
  ctx.restore();
}

function optionsOf(latest: () => Props, element: HTMLElement): uPlot.Options {
  const { x, xLabel, time = false, series, format, atLeast = 0, height = 170, leastBars = 0, marks } = latest();
  const style = getComputedStyle(element);
  const color = (name: string): string => style.getPropertyValue(name).trim();
  const bars = typeof x[0] === "string";
  const axis = {
    stroke: color("--muted"),
    font: `11px ${style.fontFamily}`,
    grid: { stroke: color("--grid"), width: 1 },
    ticks: { show: false },
  };
  const category = (i: number | null): string => String(latest().x[i ?? -1] ?? "");
  const barWidth = 0.7 / series.length;
  const barsOf = (n: number): uPlot.Series.PathBuilder | undefined =>
    uPlot.paths.bars?.({
      disp: {
        x0: { unit: 1, values: (plot) => Array.from(plot.data[0], (at) => at - 0.35 + n * barWidth) },
        size: { unit: 1, values: () => [barWidth] },
      },
    });
  const marked: uPlot.Scale["range"] = marks && ((plot) => [plot.data[0][0] ?? 0, latest().marks?.until ?? 0]);
  return {
    width: element.clientWidth,
    height,
    hooks: { draw: [(plot) => drawMarks(plot, latest().marks?.at ?? [], color("--muted"))] },
    cursor: { y: false, sync: time ? { key: "time" } : undefined, points: { show: !bars } },
    scales: {
      x: { time, range: bars ? (plot) => [-0.5, Math.max(plot.data[0].length, leastBars) - 0.5] : marked },
      y: { range: (_, low, high) => [Math.min(0, low ?? 0), Math.max((high ?? 0) * 1.05, atLeast) || 1] },
    },
    axes: [
      bars
        ? {
            ...axis,
            size: 30,
            space: 90,
            grid: { show: false },
            incrs: [1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000],
            values: (_, at) => at.map((i) => category(i).replace(/^(.{13}).{2,}$/su, "$1…")),
          }
        : {
            ...axis,
            size: 30,
            space: 70,
            values: time
              ? (_, at, __, ___, step) =>
                  at.map((t) =>
                    dateTime(t * 1000).slice(step >= 86400 ? 0 : 11, step >= 86400 ? 10 : step >= 60 ? 16 : 19),
                  )
              : undefined,
          },
      { ...axis, size: 62, values: (_, at) => at.map(format) },
    ],
    series: [
      {
        label: xLabel ?? "Time",
        value: (_, at: number | null) =>
          at === null ? "–" : bars ? category(at) : time ? dateTime(at * 1000) : String(at),
      },
      ...series.map(({ label }, n): uPlot.Series => {
        const stroke = color(`--series-${n % seriesColors}`);
        const value = (plot: uPlot, v: number | null, i: number, hovered: number | null): string =>
          format(hovered === null && !bars ? (Array.from(plot.data[i] ?? []).findLast((y) => y != null) ?? null) : v);
        return bars
          ? { label, value, stroke, fill: stroke, width: 0, paths: barsOf(n), points: { show: false } }
          : {
              label,
              value,
              stroke,
              fill: series.length === 1 ? `${stroke}1f` : undefined,
              width: 1.5,
              points: { size: 4, fill: stroke },
            };
      }),
    ],
  };
}

function dataOf({ x, series }: Props): uPlot.AlignedData {
  return [x.map((at, i) => (typeof at === "string" ? i : at)), ...series.map(({ values }) => values)];
}

/** A line or bar chart. Its legend has the values under the pointer, or else the newest ones. */
export function Chart(props: Props): ReactNode {
  const element = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(null);
  const latest = useRef(props);
  const theme = useTheme();
  const shape = JSON.stringify([props.series.map(({ label }) => label), props.xLabel, props.time, typeof props.x[0]]);
  useEffect(() => {
    latest.current = props;
    plot.current?.setData(dataOf(props));
  }, [props]);
  useEffect(() => {
    const box = element.current!;
    const made = new uPlot(
      optionsOf(() => latest.current, box),
      dataOf(latest.current),
      box,
    );
    const observer = new ResizeObserver(() => made.setSize({ width: box.clientWidth, height: made.height }));
    observer.observe(box);
    plot.current = made;
    return () => {
      observer.disconnect();
      plot.current = null;
      made.destroy();
    };
  }, [theme, shape]);
  return <div ref={element} className="chart" role="figure" aria-label={props.label} />;
}
