import { ArrowLeft, ArrowRight, Trash2, WandSparkles } from "lucide-react";
import { useContext, type ReactNode } from "react";
import type { Schema } from "../../api/client";
import { sentence } from "../../format";
import { Button, Field } from "../../ui/Controls";
import { Card } from "../../ui/Page";
import { Notice } from "../../ui/States";
import { Doc } from "../../ui/Text";
import { parseSnippet, put, renamePart, scalar, type Flow, type Part, type Value } from "./document";
import { Draft } from "./Inputs";
import { Form, OptionField, Options } from "./OptionField";

interface Props {
  part: Part;
  component?: Schema["FlowComponent"];
  /** The fields that the previewed records of a source have. */
  detected?: Schema["Column"][];
  /** Move a step. They are missing where it cannot move. */
  onEarlier?: () => void;
  onLater?: () => void;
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
export function PartForm({ part, component, detected, onEarlier, onLater, onRemove }: Props): ReactNode {
  const { change } = useContext(Form);
  const { role, kind, path, name, extras } = part;
  const setName = (typed: string): void =>
    change((doc) =>
      role === "step"
        ? put(doc, [...path, "name"], typed ? scalar(typed) : undefined)
        : typed && renamePart(doc, part, typed),
    );
  const tools = (
    <>
      {role === "step" && (
        <Button icon={ArrowLeft} label="Move earlier" kind="quiet" disabled={!onEarlier} onClick={onEarlier} />
      )}
      {role === "step" && (
        <Button icon={ArrowRight} label="Move later" kind="quiet" disabled={!onLater} onClick={onLater} />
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
          <PartOptions part={part} component={component} detected={detected} />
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
  const errors = top.get("errors") ?? "fail";
  const name = top.get("flow");
  const queue = `delta: {table: quarantine.${(typeof name === "string" ? name : "flow").toLowerCase().replace(/\W/g, "_")}}`;
  const policies: Record<string, string> = { fail: "", drop: "drop", queue };
  return (
    <Card title="Flow">
      {field("flow", "text", "The name of the job.")}
      {field("description", "text", "")}
      <Field label="Bad records">
        <select
          value={typeof errors === "string" ? errors : "queue"}
          onChange={({ target: { value } }) =>
            change((doc) => put(doc, ["errors"], parseSnippet(policies[value] ?? "")))
          }
        >
          <option value="fail">Fail the job</option>
          <option value="drop">Drop and count them</option>
          <option value="queue">Keep them in a dead-letter queue</option>
        </select>
      </Field>
      {typeof errors !== "string" && field("errors", "block", "The sink of the dead letters.")}
      {field(
        "parameters",
        "map",
        "Names with their defaults. Use one as `:name` in an expression, and as `${name}` in an option.",
      )}
    </Card>
  );
}
