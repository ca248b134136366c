import { useMutation, useQuery } from "@tanstack/react-query";
import { useState, type ReactNode } from "react";
import { api, body, exactBody, ofJob, type Schema } from "../../api/client";
import { onDemand } from "../../api/queries";
import { command, dateTime } from "../../format";
import { setQuery, useRoute } from "../../route";
import { Button, Field } from "../../ui/Controls";
import { Card } from "../../ui/Page";
import { Empty, Failure, Load } from "../../ui/States";
import { Code, CommandLine } from "../../ui/Text";
import { textOf } from "../../ui/values";

interface Props {
  job: Schema["Job"];
  steps: Schema["Step"][];
}

function Lookup({ job, steps, operators }: Props & { operators: Schema["OperatorState"][] }): ReactNode {
  const chosen = useRoute().query.get("operator");
  const operator = operators.find(({ name }) => name === chosen) ?? operators[0];
  const [key, setKey] = useState("");
  const found = useMutation({
    mutationFn: () =>
      exactBody<Schema["KeyState"]>(
        api.POST("/jobs/{id}/state/get", {
          ...ofJob(job.id),
          body: { operator: operator?.name, key },
          parseAs: "text",
        }),
      ),
  });
  if (!operator) return <Empty title="This job has no state by key" />;
  const labelOf = (name: string): string => {
    const step = steps.find((s) => s.operators.includes(name));
    return !step || step.label === name
      ? name
      : step.keyed_operators?.length === 1
        ? step.label
        : `${step.label} (${name})`;
  };
  return (
    <form
      className="stack"
      onSubmit={(event) => {
        event.preventDefault();
        found.mutate();
      }}
    >
      <div className="columns">
        <Field
          label="Step"
          help={`It keeps ${operator.states?.map(({ name, kind }) => `${name} (${kind})`).join(", ")}.`}
        >
          <select value={operator.name} onChange={(event) => setQuery({ operator: event.target.value })}>
            {operators.map(({ name }) => (
              <option key={name} value={name}>
                {labelOf(name)}
              </option>
            ))}
          </select>
        </Field>
        <Field label="Key" help={`Of the type ${operator.key}. Write a key of several fields as JSON.`}>
          <input value={key} onChange={(event) => setKey(event.target.value)} />
        </Field>
      </div>
      <div>
        <Button type="submit" kind="primary" busy={found.isPending}>
          Look up
        </Button>
      </div>
      {found.error && <Failure error={found.error} />}
      {found.data && (
        <>
          <p className="muted">
            In checkpoint {found.data.checkpoint.epoch} of {dateTime(found.data.checkpoint.time)}:
          </p>
          {found.data.found ? (
            <Code text={textOf(found.data.state ?? found.data.windows, 2)} />
          ) : (
            <Empty title="This key has no state" />
          )}
        </>
      )}
      <CommandLine
        text={command("state", "get", job.pipeline, operator.name, key.startsWith("-") && "--", key || "KEY")}
      />
    </form>
  );
}

export function State({ job, steps }: Props): ReactNode {
  const listing = useQuery({
    queryKey: ["state", job.id],
    queryFn: () => body(api.POST("/jobs/{id}/state/list", { ...ofJob(job.id), body: {} })),
    ...onDemand,
  });
  return (
    <Card title="State by key">
      <Load query={listing}>{({ operators }) => <Lookup job={job} steps={steps} operators={operators} />}</Load>
    </Card>
  );
}
