import { useCallback, useState, type ReactNode } from "react";
import { api, type Schema } from "../../api/client";
import { needs, useCan } from "../../api/session";
import { dateTime, duration, sentence } from "../../format";
import { dagHref, setQuery, useRoute } from "../../route";
import { Badge, toneOfTask } from "../../ui/Badge";
import { Select } from "../../ui/Controls";
import { Log, type ReadLog } from "../../ui/Log";
import { Card, Facts } from "../../ui/Page";
import { Empty, Notice } from "../../ui/States";
import { Code } from "../../ui/Text";
import { textOf } from "../../ui/values";
import { TaskActions } from "./Actions";
import { attemptsOf } from "./runs";

function TaskLog({
  dag,
  run,
  task,
  item,
  attempt,
}: {
  dag: string;
  run: string;
  task: string;
  item?: number;
  attempt: number;
}): ReactNode {
  const read = useCallback<ReadLog>(
    (query, signal) =>
      api.GET("/dags/{dag}/runs/{run}/tasks/{task}/log", {
        params: { path: { dag, run, task }, query: { ...query, item, try: attempt } },
        parseAs: "text",
        signal,
      }),
    [dag, run, task, item, attempt],
  );
  return <Log read={read} />;
}

export function TaskDetails({ run, task }: { run: Schema["Run"]; task: Schema["TaskRun"] }): ReactNode {
  const can = useCan();
  const chosenItem = Number(useRoute().query.get("item"));
  const [chosenTry, setTry] = useState("");
  const items = (run.tasks ?? []).filter((t) => t.task === task.task && t.item);
  const shown = items.find((t) => t.item === chosenItem) ?? items.find((t) => t.phase === "failed") ?? items[0] ?? task;
  const attempts = attemptsOf(shown);
  const attempt = attempts.find(({ number }) => String(number) === chosenTry) ?? attempts.at(-1);
  const target = { dag: run.dag, run: run.run, task: task.task };
  return (
    <Card
      title={`Task ${task.task}`}
      tools={
        <>
          {can(needs.DAGCode) && (
            <a href={dagHref(run.dag, run.run, { tab: "code", task: task.task })}>Show the code</a>
          )}
          <TaskActions {...target} phase={task.phase} />
        </>
      }
    >
      {shown.reason && <Notice tone={shown.phase === "failed" ? "bad" : "info"}>{sentence(shown.reason)}</Notice>}
      <Facts
        items={[
          ["State", <Badge state={shown.phase} tone={toneOfTask(shown.phase)} />],
          attempt !== undefined && ["Started", dateTime(attempt.began)],
          attempt?.ended !== undefined && ["Duration", duration((attempt.ended - attempt.began) / 1000)],
          Boolean(shown.node) && ["Runs on", shown.node],
          shown.due !== undefined && ["Next try", dateTime(shown.due)],
        ]}
      />
      {(items.length > 0 || attempts.length > 1) && (
        <div className="row">
          {items.length > 0 && (
            <Select
              label="Item"
              value={String(shown.item)}
              options={items.map((t) => [String(t.item), `${t.item} (${t.phase})`])}
              onChange={(item) => setQuery({ item })}
            />
          )}
          {attempts.length > 1 && (
            <Select
              label="Try"
              value={String(attempt?.number)}
              options={attempts.map(({ number }) => [String(number), String(number)])}
              onChange={setTry}
            />
          )}
        </div>
      )}
      {shown.result !== undefined && <Code text={`Result: ${textOf(shown.result)}`} />}
      {!attempt ? (
        <Empty title="The task has not started, so it has no log" />
      ) : (
        can("operator") && (
          <TaskLog key={`${shown.item} ${attempt.number}`} {...target} item={shown.item} attempt={attempt.number} />
        )
      )}
    </Card>
  );
}
