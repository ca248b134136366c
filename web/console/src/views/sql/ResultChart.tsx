import { useState, type ReactNode } from "react";
import { short } from "../../format";
import { Chart } from "../../ui/Chart";
import { Checkbox, Select } from "../../ui/Controls";
import { Empty, Notice } from "../../ui/States";
import { isNumber, textOf, type Rows } from "../../ui/values";

const mostBars = 200;

/** Returns a date or a timestamp in seconds. A date is drawn at local midnight, so that it keeps its day. */
function secondsOf(value: unknown): number {
  const text = textOf(value)
    .replace(" ", "T")
    .replace(/([+-]\d\d)$/, (zone, _, at: number) => (at > 10 ? `${zone}:00` : zone));
  return Date.parse(text.length === 10 ? `${text}T00:00` : text) / 1000;
}

const formatValue = (value: number | null): string =>
  value !== null && Math.abs(value) < 1000 ? String(Number(value.toPrecision(5))) : short(value);

/** A line chart over a time or a number, or a bar chart over any other column. */
export function ResultChart({ data: { columns, rows } }: { data: Rows }): ReactNode {
  const [chosenX, setX] = useState("0");
  const [hidden, setHidden] = useState<number[]>([]);
  const x = Math.min(Number(chosenX), columns.length - 1);
  const numeric = (i: number): boolean => rows.some((row) => isNumber(row[i]));
  const measures = columns.map((_, i) => i).filter((i) => i !== x && numeric(i));
  const time = /^(timestamp|date)/i.test(columns[x]?.type ?? "");
  const position = (row: unknown[]): number => (time ? secondsOf(row[x]) : Number(textOf(row[x])));
  const line = time || numeric(x);
  const drawn = line
    ? rows.filter((row) => Number.isFinite(position(row))).sort((a, b) => position(a) - position(b))
    : rows.slice(0, mostBars);
  const series = measures
    .filter((i) => !hidden.includes(i))
    .map((i) => ({
      label: columns[i]!.name,
      values: drawn.map((row) => (isNumber(row[i]) ? Number(textOf(row[i])) : null)),
    }));
  return (
    <div className="padded stack">
      <div className="row">
        <Select
          label="X axis"
          value={String(x)}
          options={columns.map(({ name }, i) => [String(i), name])}
          onChange={setX}
        />
        {measures.map((i) => (
          <Checkbox
            key={i}
            label={columns[i]!.name}
            checked={!hidden.includes(i)}
            onChange={(on) => setHidden(on ? hidden.filter((h) => h !== i) : [...hidden, i])}
          />
        ))}
      </div>
      {drawn.length < rows.length && (
        <Notice>
          {line ? "Rows without a value on the x axis are not drawn." : `Only the first ${mostBars} rows are drawn.`}
        </Notice>
      )}
      {series.length && drawn.length ? (
        <Chart
          label="Chart of the result"
          height={300}
          time={time}
          xLabel={columns[x]?.name}
          x={line ? drawn.map(position) : drawn.map((row) => textOf(row[x]))}
          series={series}
          format={formatValue}
        />
      ) : (
        <Empty title="A chart needs a column of numbers besides the x axis" />
      )}
    </div>
  );
}
