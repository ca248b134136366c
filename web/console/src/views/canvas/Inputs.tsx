// The inputs of the canvas's forms. Each edits the value at one path of the flow.
import { Plus, X } from "lucide-react";
import { useId, useState, type ComponentProps, type ReactNode } from "react";
import type { Document } from "yaml";
import { Button } from "../../ui/Controls";
import { put, rename, scalar, type Path, type Value } from "./document";

/** Edits the flow. If the edit returns the id of a part, that part is selected. */
export type Change = (change: (doc: Document) => string | void) => void;

interface DraftProps extends Omit<ComponentProps<"input">, "value" | "ref"> {
  value: string;
  onCommit: (text: string) => void;
  suggestions?: string[];
  lines?: number;
}

/** An input whose text counts when it loses the focus or gets Enter, so that one change is one step of undo. */
export function Draft({ value, onCommit, suggestions, lines, ...rest }: DraftProps): ReactNode {
  const [draft, setDraft] = useState<string>();
  const list = useId();
  const commit = (): void => {
    if (draft !== undefined && draft !== value) onCommit(draft);
    setDraft(undefined);
  };
  const common = {
    className: "mono",
    spellCheck: false,
    autoComplete: "off",
    value: draft ?? value,
    onBlur: commit,
    onChange: (event: { target: { value: string } }) => setDraft(event.target.value),
  };
  if (lines ?? value.includes("\n"))
    return <textarea {...(rest as ComponentProps<"textarea">)} {...common} rows={lines ?? 4} />;
  return (
    <>
      <input
        {...rest}
        {...common}
        list={suggestions?.length ? list : undefined}
        onKeyDown={(event) => event.key === "Enter" && commit()}
      />
      {suggestions?.length ? (
        <datalist id={list}>
          {suggestions.map((suggestion) => (
            <option key={suggestion} value={suggestion} />
          ))}
        </datalist>
      ) : null}
    </>
  );
}

interface EntriesProps {
  label: string;
  path: Path;
  entries: Map<string, Value>;
  /** What a value is, such as a type or an expression. */
  valueName: string;
  suggestions?: string[];
  change: Change;
}

/** Edits a mapping of names to texts. The row for a new entry joins the mapping when it has both. */
export function Entries({ label, path, entries, valueName, suggestions, change }: EntriesProps): ReactNode {
  const [fresh, setFresh] = useState<{ name: string; value: string }>();
  const adding = fresh ?? (entries.size === 0 ? { name: "", value: "" } : undefined);
  const complete = (next: { name: string; value: string }): void => {
    if (!next.name || !next.value || entries.has(next.name)) return setFresh(next);
    change((doc) => put(doc, [...path, next.name], scalar(next.value)));
    setFresh(undefined);
  };
  const rows = [...entries].map(([name, value]) => ({
    name,
    value: typeof value === "string" ? value : "",
    setName: (next: string) => next && change((doc) => rename(doc, [...path, name], next)),
    setValue: (next: string) => change((doc) => put(doc, [...path, name], scalar(next))),
    remove: () => change((doc) => put(doc, [...path, name], undefined)),
  }));
  if (adding)
    rows.push({
      ...adding,
      setName: (name) => complete({ ...adding, name }),
      setValue: (value) => complete({ ...adding, value }),
      remove: () => setFresh(undefined),
    });
  return (
    <div className="entries" data-of={valueName}>
      {rows.map(({ name, value, setName, setValue, remove }, i) => (
        <div key={i} className="entry">
          <Draft
            aria-label={`${label}: name ${i + 1}`}
            placeholder="name"
            autoFocus={i === entries.size && fresh !== undefined}
            value={name}
            onCommit={setName}
          />
          <Draft
            aria-label={`${label}: ${valueName} ${i + 1}`}
            placeholder={valueName}
            value={value}
            suggestions={suggestions}
            onCommit={setValue}
          />
          <Button icon={X} kind="quiet" label={`Remove ${name || "this entry"}`} onClick={remove} />
        </div>
      ))}
      {fresh && entries.has(fresh.name) && <small className="bad">There is an entry named {fresh.name} already.</small>}
      <div>
        <Button
          icon={Plus}
          kind="quiet"
          aria-label={`Add to ${label}`}
          onClick={() => setFresh(fresh ?? { name: "", value: "" })}
        >
          Add
        </Button>
      </div>
    </div>
  );
}
