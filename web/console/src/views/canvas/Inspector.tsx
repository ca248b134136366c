import { ArrowDown, ArrowUp, CopyPlus, Trash2, WandSparkles } from "lucide-react";
import { useContext, type ReactNode } from "react";
import type { Schema } from "../../api/client";
import { sentence } from "../../format";
import { Button, Field } from "../../ui/Controls";
import { Card } from "../../ui/Page";
import { Notice } from "../../ui/States";
import { Doc } from "../../ui/Text";
import { parseSnippet, put, scalar, type Value } from "./document";
import {
  choosesSinks,
  errorsOf,
  failoverOf,
  lastSlot,
  listOf,
  routeOf,
  titleOf,
  type Flow,
  type Part,
  type Slot,
} from "./flow";
import { Draft, type Change } from "./Inputs";
import { Form, OptionField, Options } from "./OptionField";
import { Condition, RouteForm } from "./RouteForm";
import { addFailover, duplicate, move, renamePart } from "./wiring";

interface Props {
  flow: Flow;
  part: Part;
  component?: Schema["FlowComponent"];
  /** The fields that the previewed records of a source have. */
  detected?: Schema["Column"][];
  /** The kinds of sinks. */
  connectors: Schema["FlowComponent"][];
  /** Edits the flow, and leaves the short form of the part as it is. */
  rewire: Change;
  onRemove: () => void;
}

function PartOptions({
  part: { path, kind, value },
  component,
  detected,
}: Pick<Props, "part" | "detected"> & { component: Schema["FlowComponent"] }): ReactNode {
  const { change } = useContext(Form);
  if (component.type !== "block")
    return <OptionField own option={{ name: kind, type: component.type }} path={[...path, kind]} value={value} />;
  const values =
    value instanceof Map
      ? value
      : new Map<string, Value>(value !== null && component.short ? [[component.short, value]] : []);
  const declare = (): void =>
    change((doc) => detected?.forEach(({ name, type }) => put(doc, [...path, kind, "fields", name], scalar(type))));
  return (
    <>
      {detected?.length && !values.has("fields") ? (
        <Button icon={WandSparkles} onClick={declare}>
          Use the {detected.length} fields of the records
        </Button>
      ) : null}
      <Options options={component.options ?? []} path={[...path, kind]} values={values} />
    </>
  );
}

/** The form of a source, a step or a sink. */
export function PartForm({ flow, part, component, detected, connectors, rewire, onRemove }: Props): ReactNode {
  const { change } = useContext(Form);
  const { role, kind, path, name, extras, owner, index, standby } = part;
  const [route, sinks] = [routeOf(flow), listOf(flow, "sink")];
  const movable = role === "step" && !choosesSinks(kind);
  const moveTo = (slot: Slot): void => rewire((doc) => move(doc, flow, part, slot, component));
  const setName = (typed: string): void =>
    change((doc) =>
      role === "step"
        ? put(doc, [...path, "name"], typed ? scalar(typed) : undefined)
        : typed && renamePart(doc, flow, part, typed),
    );
  const tools = (
    <>
      {movable && (
        <>
          <Button
            icon={ArrowUp}
            label="Move earlier"
            kind="quiet"
            disabled={index === 0}
            onClick={() => moveTo({ sink: owner, index: index - 1 })}
          />
          <Button
            icon={ArrowDown}
            label="Move later"
            kind="quiet"
            disabled={index + 1 >= lastSlot(flow, owner).index}
            onClick={() => moveTo({ sink: owner, index: index + 2 })}
          />
        </>
      )}
      {!standby && !choosesSinks(kind) && (
        <Button
          icon={CopyPlus}
          label={`Duplicate this ${role}`}
          kind="quiet"
          onClick={() => rewire((doc) => duplicate(doc, flow, part))}
        />
      )}
      <Button icon={Trash2} label={`Remove this ${role}`} kind="quiet" onClick={onRemove} />
    </>
  );
  return (
    <Card title={`${kind} ${role}`} tools={tools}>
      {component ? (
        <>
          <small>
            <Doc text={`${sentence(component.doc)}.`.replace(/\.\.$/, ".")} />
          </small>
          {route && role === "sink" && name && (
            <Condition label="Condition of this branch" route={route} sink={name} change={rewire} />
          )}
          {route?.step === part ? (
            <RouteForm route={route} sinks={sinks} change={rewire} />
          ) : (
            <PartOptions part={part} component={component} detected={detected} />
          )}
        </>
      ) : (
        <Notice tone="warn">The canvas has no form for this {role}. Edit it in the YAML view.</Notice>
      )}
      {component && (role === "step" || name !== undefined) && (
        <Field
          label="name"
          required={component.needs_name}
          help={
            role === "step" && !component.needs_name
              ? "Shown in the job's graph and in errors."
              : "Checkpoints keep its state under this name."
          }
        >
          <Draft value={name ?? ""} onCommit={setName} />
        </Field>
      )}
      {movable && (owner || (sinks.length > 1 && !component?.shared_only)) && (
        <Field label="Applies to">
          <select
            value={owner?.index ?? -1}
            onChange={({ target }) => {
              const sink = sinks[Number(target.value)];
              moveTo(sink ? { sink, index: 0 } : lastSlot(flow));
            }}
          >
            <option value={-1}>All sinks</option>
            {sinks.map((sink) => (
              <option key={sink.id} value={sink.index}>
                Only {titleOf(sink)}
              </option>
            ))}
          </select>
        </Field>
      )}
      {component && role === "sink" && !failoverOf(flow, part) && (
        <Field label="Failover sink" help="It gets the rows while this sink is unavailable.">
          <select
            value=""
            onChange={({ target }) => rewire((doc) => addFailover(doc, flow, part, connectors[Number(target.value)]!))}
          >
            <option value="">None</option>
            {connectors.map((connector, i) => (
              <option key={i} value={i}>
                {connector.name}
              </option>
            ))}
          </select>
        </Field>
      )}
      {extras.length > 0 && <Notice>It also has {extras.join(" and ")}, which the YAML view shows.</Notice>}
    </Card>
  );
}

/** The form of what belongs to the whole flow. */
export function FlowForm({ flow: { top } }: { flow: Flow }): ReactNode {
  const { change } = useContext(Form);
  const field = (name: string, type: string, doc: string): ReactNode => (
    <OptionField option={{ name, type, doc, required: name === "flow" }} path={[name]} value={top.get(name) ?? null} />
  );
  const { path, policy } = errorsOf(top);
  const name = top.get("flow");
  const queue = `delta: {table: quarantine.${(typeof name === "string" ? name : "flow").toLowerCase().replace(/\W/g, "_")}}`;
  const policies: Record<string, string> = { fail: "", drop: "drop", queue };
  return (
    <Card title="Flow">
      {field("flow", "text", "The name of the job.")}
      {field("description", "text", "")}
      <Field label="Bad records">
        <select
          value={typeof policy === "string" ? policy : "queue"}
          onChange={({ target: { value } }) => change((doc) => put(doc, path, parseSnippet(policies[value] ?? "")))}
        >
          <option value="fail">Fail the job</option>
          <option value="drop">Drop and count them</option>
          <option value="queue">Keep them in a dead-letter queue</option>
        </select>
      </Field>
      {top.get("errors") instanceof Map && field("errors", "block", "The retries, and the sink of the dead letters.")}
      {field(
        "parameters",
        "map",
        "Names with their defaults. Use one as `:name` in an expression, and as `${name}` in an option.",
      )}
    </Card>
  );
}
