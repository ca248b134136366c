import { useState, type ReactNode } from "react";
import { count } from "../format";
import { Button } from "./Controls";

export interface Column<T> {
  title: string;
  cell: (row: T) => ReactNode;
  /** number aligns to the right, text lets long text wrap, and action stays in view when the table scrolls. */
  kind?: "number" | "text" | "action";
}

interface Props<T> {
  label: string;
  rows: T[];
  /** Entries that are false are left out. */
  columns: (Column<T> | false)[];
  rowKey?: (row: T) => string | number;
  empty?: ReactNode;
  /** How many rows are shown until the user asks for more. */
  first?: number;
}

/** A table of things, such as jobs or checkpoints. Users' rows are shown by Grid. */
export function List<T>({ label, rows, columns, rowKey, empty, first = 100 }: Props<T>): ReactNode {
  const [limit, setLimit] = useState(first);
  const shown = columns.filter((column) => column !== false);
  if (rows.length === 0) return empty;
  return (
    <>
      <div className="scroll" tabIndex={0} role="group" aria-label={label}>
        <table aria-label={label}>
          <thead>
            <tr>
              {shown.map(({ title, kind }) => (
                <th key={title} className={kind}>
                  {title}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {rows.slice(0, limit).map((row, i) => (
              <tr key={rowKey?.(row) ?? i}>
                {shown.map(({ title, kind, cell }) => (
                  <td key={title} className={kind}>
                    {cell(row)}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {rows.length > limit && (
        <div className="card-foot">
          {count(limit)} of {count(rows.length)} <Button onClick={() => setLimit(limit + 200)}>Show more</Button>
        </div>
      )}
    </>
  );
}
