import { useVirtualizer } from "@tanstack/react-virtual";
import { useMemo, useRef, useState, type ReactNode } from "react";
import { Dialog } from "./Dialog";
import { Code, Name } from "./Text";
import { isNumber, textOf, type Rows } from "./values";

const rowHeight = 30;
const charWidth = 7.6;
const headingWidth = 1.25; // of a heading's bold character, relative to that of a cell
const mostChars = 300; // of a cell; the row's dialog has the whole value

function shapeOf({ columns, rows }: Rows): { width: number; numeric: boolean }[] {
  const sample = rows.slice(0, 100);
  const lengths = columns.map(({ name, type = "" }, i) =>
    Math.max(4, name.length * headingWidth, type.length, ...sample.map((row) => textOf(row[i]).length)),
  );
  const longest = lengths.indexOf(Math.max(...lengths));
  return lengths.map((chars, i) => ({
    width: Math.min(i === longest ? 80 : 40, chars) * charWidth + 28,
    numeric: sample.some((row) => isNumber(row[i])),
  }));
}

/** Users' rows. Only the visible ones are rendered. */
export function Grid({ label, data, firstRow = 1 }: { label: string; data: Rows; firstRow?: number }): ReactNode {
  const { columns, rows } = data;
  const scroller = useRef<HTMLDivElement>(null);
  const [opened, setOpened] = useState<unknown[]>();
  const shape = useMemo(() => shapeOf(data), [data]);
  const virtual = useVirtualizer({
    count: rows.length,
    getScrollElement: () => scroller.current,
    estimateSize: () => rowHeight,
    overscan: 15,
  });
  const items = virtual.getVirtualItems();
  const spacer = (height: number): ReactNode => height > 0 && <tr aria-hidden style={{ height }} />;
  return (
    <>
      <div ref={scroller} className="scroll grid" tabIndex={0} role="group" aria-label={label}>
        <table
          aria-label={label}
          aria-rowcount={rows.length + 1}
          style={{ minWidth: shape.reduce((sum, { width }) => sum + width, 64) }}
        >
          <thead>
            <tr>
              <th className="number" style={{ width: 64 }}>
                Row
              </th>
              {columns.map(({ name, type }, i) => (
                <th key={i} className={shape[i]?.numeric ? "number" : undefined} style={{ width: shape[i]?.width }}>
                  <Name text={name} />
                  {type && <small className="name">{type.toLowerCase()}</small>}
                </th>
              ))}
              <td />
            </tr>
          </thead>
          <tbody>
            {spacer(items[0]?.start ?? 0)}
            {items.map(({ index }) => (
              <tr key={index} aria-rowindex={index + 2} onDoubleClick={() => setOpened(rows[index])}>
                <td className="number">
                  <button
                    className="link"
                    type="button"
                    aria-label={`Open row ${firstRow + index}`}
                    onClick={() => setOpened(rows[index])}
                  >
                    {firstRow + index}
                  </button>
                </td>
                {rows[index]?.map((value, i) => (
                  <td key={i} className={`${shape[i]?.numeric ? "number" : ""} ${value === null ? "null" : ""}`}>
                    <bdi>{textOf(value).slice(0, mostChars)}</bdi>
                  </td>
                ))}
                <td />
              </tr>
            ))}
            {spacer(virtual.getTotalSize() - (items.at(-1)?.end ?? 0))}
          </tbody>
        </table>
      </div>
      {opened && (
        <Dialog title="Row" onClose={() => setOpened(undefined)}>
          {columns.map(({ name }, i) => (
            <div key={i} className="field">
              <Name text={name} />
              <Code text={textOf(opened[i], 2)} />
            </div>
          ))}
        </Dialog>
      )}
    </>
  );
}
