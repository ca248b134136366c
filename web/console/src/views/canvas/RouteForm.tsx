import { ArrowUp, X } from "lucide-react";
import type { ReactNode } from "react";
import { Button, Field } from "../../ui/Controls";
import { put, reorder } from "./document";
import { otherwise, type Part, type Route } from "./flow";
import { Draft, type Change } from "./Inputs";
import { setCondition, setRouteToAll } from "./wiring";

interface Props {
  route: Route;
  change: Change;
}

export function Condition({ label, route, sink, change }: Props & { label: string; sink: string }): ReactNode {
  const condition = route.conditions.get(sink);
  return (
    <Field label={label}>
      <Draft
        value={typeof condition === "string" ? condition : ""}
        placeholder="a condition, or otherwise"
        suggestions={[otherwise]}
        onCommit={(typed) => change((doc) => setCondition(doc, route, sink, typed.trim()))}
      />
    </Field>
  );
}

/** The conditions of a route in the order in which they are tested, and then the sinks that lack one. */
export function RouteForm({ route, sinks, change }: Props & { sinks: Part[] }): ReactNode {
  const { conditions, path, all } = route;
  const names = sinks.flatMap(({ name }) => name ?? []);
  return (
    <>
      <Field label="A row goes to">
        <select
          value={String(all)}
          onChange={({ target }) => change((doc) => setRouteToAll(doc, route, target.value === "true"))}
        >
          <option value="false">The first sink that matches</option>
          <option value="true">Every sink that matches</option>
        </select>
      </Field>
      {[...new Set([...conditions.keys(), ...names])].map((name, i) => (
        <div key={name} className="condition">
          <Condition label={`Rows for ${name}`} route={route} sink={name} change={change} />
          {names.includes(name) ? (
            <Button
              icon={ArrowUp}
              kind="quiet"
              label={`Test ${name} earlier`}
              disabled={i === 0 || !conditions.has(name) || conditions.get(name) === otherwise}
              onClick={() => change((doc) => reorder(doc, [...path, name], i - 1))}
            />
          ) : (
            <Button
              icon={X}
              kind="quiet"
              label={`Remove ${name}, which is not a sink`}
              onClick={() => change((doc) => put(doc, [...path, name], undefined))}
            />
          )}
        </div>
      ))}
      <small>
        Add a sink for another branch. The sink with <code>otherwise</code> gets the remaining rows.
      </small>
    </>
  );
}
