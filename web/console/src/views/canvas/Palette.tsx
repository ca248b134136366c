import { ArrowRightFromLine, ArrowRightToLine, Cog, X } from "lucide-react";
import { useEffect, useRef, useState, type ReactNode } from "react";
import type { Schema } from "../../api/client";
import { sentence } from "../../format";
import { Button, Segments } from "../../ui/Controls";
import { Empty } from "../../ui/States";
import { Doc, matches, Name } from "../../ui/Text";
import { titleOf, type Link, type Role } from "./flow";
import { nifiProcessors } from "./nifi";

export const roles: Role[] = ["source", "step", "sink"];
export const icons = { source: ArrowRightFromLine, step: Cog, sink: ArrowRightToLine };

/** The role is part of the type, because a browser hides the dragged data until the drop. */
export const dragType = (role: Role): string => `application/x-weir-${role}`;

type Entry = Schema["FlowComponent"] & { role: Role };

const withoutExamples = (doc: string): string => doc.replace(/: [{"].*/, "");

/** Returns the entries that have all words: first in their names, then in synonyms, descriptions, NiFi and options. */
function search(entries: Entry[], words: string): Entry[] {
  const rank = ({ role, name, synonyms = [], doc, options = [] }: Entry): number => {
    const settings = options.flatMap((option) => [option.name, ...(option.choices ?? [])]);
    const texts = [name, synonyms.join(" "), doc, nifiProcessors[`${role} ${name}`], settings.join(" ")];
    const depth = texts.findIndex((_, i) => matches(words, role, ...texts.slice(0, i + 1)));
    return depth < 0 || words.toLowerCase().split(/\s+/).includes(name) ? depth : depth + 0.5;
  };
  return entries.filter((entry) => rank(entry) >= 0).sort((a, b) => rank(a) - rank(b));
}

interface Props {
  components: Schema["FlowComponents"];
  /** A flow that has a source is offered steps and sinks first. */
  hasSource: boolean;
  /** The link on which a step is being inserted. Only the steps that fit there are offered. */
  target?: Link;
  onAdd: (role: Role, kind: string) => void;
  onCancel: () => void;
}

export function Palette({ components, hasSource, target, onAdd, onCancel }: Props): ReactNode {
  const [words, setWords] = useState("");
  const [only, setOnly] = useState<Role | "">("");
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => {
    if (target) input.current?.focus();
  }, [target]);
  const order: Role[] = hasSource ? ["step", "sink", "source"] : roles;
  const offered = order
    .flatMap((role) => components[`${role}s`].map((component) => ({ ...component, role })))
    .filter(({ role, shared_only }) =>
      target ? role === "step" && !(shared_only && target.slot?.sink) : !only || role === only,
    );
  const found = search(offered, words);
  const add = ({ role, name }: Entry): void => {
    onAdd(role, name);
    setWords("");
  };
  return (
    <section className="palette" aria-label="Components" onKeyDown={({ key }) => key === "Escape" && onCancel()}>
      <input
        ref={input}
        type="search"
        aria-label="Search components"
        placeholder="Search components"
        value={words}
        onChange={(event) => setWords(event.target.value)}
        onKeyDown={({ key }) => key === "Enter" && words.trim() && found[0] && add(found[0])}
      />
      {target ? (
        <div className="row between">
          <Name text={`Insert before ${titleOf(target.to)}`} />
          <Button icon={X} kind="quiet" label="Cancel the insertion" onClick={onCancel} />
        </div>
      ) : (
        <Segments
          label="Kind of component"
          value={only}
          options={[["", "All"], ...roles.map((role): [Role, string] => [role, `${sentence(role)}s`])]}
          onChange={setOnly}
        />
      )}
      <div className="components" key={`${hasSource} ${only} ${words} ${target?.to.id}`}>
        {found.map((entry) => {
          const { role, name, doc } = entry;
          const Icon = icons[role];
          return (
            <button
              key={`${role} ${name}`}
              type="button"
              draggable
              data-role={role}
              onClick={() => add(entry)}
              onDragStart={(event) => event.dataTransfer.setData(dragType(role), name)}
            >
              <span className="node-title">
                {/* A label on the button would hide its visible text from voice control. */}
                <Icon role="img" aria-label="Add the" /> {name} <small>{role}</small>
              </span>
              <small>
                <Doc text={sentence(withoutExamples(doc))} />
              </small>
            </button>
          );
        })}
        {found.length === 0 && (
          <Empty title="No component matches">
            Try a format, a task or a NiFi processor, such as Parquet, filter or PutFile.
          </Empty>
        )}
      </div>
    </section>
  );
}
