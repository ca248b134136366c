import type { ReactNode } from "react";
import type { Schema } from "../../api/client";
import { plural } from "../../format";
import { Badge } from "../../ui/Badge";
import { Notice } from "../../ui/States";
import { describeException } from "../data/Coverage";

type Change = NonNullable<Schema["ModelPreview"]["changes"]>[number];

function columnChanges({ before, after }: Change): string[] {
  if (!after) return [];
  const old = before?.columns ?? [];
  const now = after.columns ?? [];
  const changed = now.flatMap(({ name, type, from }) => {
    const was = old.find((column) => column.name === from);
    if (!was) return [`adds the column ${name} (${type})`];
    const renamed = was.name === name ? [] : [`renames ${was.name} to ${name}`];
    return was.type === type ? renamed : [...renamed, `changes ${name} from ${was.type} to ${type}`];
  });
  const dropped = old.filter(({ name }) => !now.some(({ from }) => from === name));
  return [...changed, ...dropped.map(({ name }) => `drops ${name}`)];
}

/** Returns the statements of a script that another does not have. */
function only(script: string, other: string): string {
  const shared = new Set(other.split("\n"));
  const lines = script.split("\n");
  return lines.filter((line) => !shared.has(line)).join("\n");
}

const amount = (n: number | undefined, unit: string): string => (n ? `, ${plural(n, unit)}` : "");

function OneChange({ change }: { change: Change }): ReactNode {
  const { name, way, why, before, after, reads, loses, rewrites, notes, exceptions } = change;
  const columns = columnChanges(change).join(", ");
  return (
    <section className="stack" aria-label={`Change of ${name}`}>
      <p>
        <strong>{name}</strong> <Badge state={way.replace("_", " ")} tone={loses ? "warn" : "neutral"} /> {why}
      </p>
      {columns && <p>It {columns}.</p>}
      {reads?.map(({ input, records, files, bytes, missing }) => (
        <p key={input}>
          It reads {input} from its start{amount(records, "record") + amount(files, "file") + amount(bytes, "byte")}
          {missing && `; ${missing}`}.
        </p>
      ))}
      {loses && <Notice tone="warn">Needs consent: {loses.join("; ")}.</Notice>}
      {rewrites && <Notice tone="warn">Rewrites history: {rewrites.join("; ")}.</Notice>}
      {exceptions && <Notice tone="warn">New exception. {exceptions.map(describeException).join(" ")}</Notice>}
      {notes && <p>Note: {notes.join("; ")}.</p>}
      {before && after && before.sql !== after.sql && (
        <details>
          <summary>Changed SQL</summary>
          <p>
            Before: <code>{only(before.sql, after.sql)}</code>
          </p>
          <p>
            After: <code>{only(after.sql, before.sql)}</code>
          </p>
        </details>
      )}
    </section>
  );
}

/** Says what an upgrade does with each view and INSERT, as weir plan does. */
export function Changes({ changes }: { changes: Change[] }): ReactNode {
  if (!changes.length) return <p>All outputs keep their state.</p>;
  return changes.map((change, i) => <OneChange key={i} change={change} />);
}
