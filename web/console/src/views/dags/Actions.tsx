import { useQuery } from "@tanstack/react-query";
import { CalendarRange, Check, Eraser, Pause, Play, Square, X } from "lucide-react";
import { useState, type ReactNode } from "react";
import { api, body, type Schema } from "../../api/client";
import { onDemand } from "../../api/queries";
import { needs } from "../../api/session";
import { command, day, daysAgo, plural } from "../../format";
import { dagHref, go } from "../../route";
import { Checkbox, Field } from "../../ui/Controls";
import { ActionButton, ActionDialog, type Closable } from "../../ui/Dialog";
import { Load } from "../../ui/States";
import { paramWords } from "../deploy/plan";

type Props = Closable & { dag: Schema["DAG"] };

const ofDag = (dag: string): { params: { path: { dag: string } } } => ({ params: { path: { dag } } });

function StartRun({ dag: { dag, parameters: defaults = {} }, onClose }: Props): ReactNode {
  const [date, setDate] = useState("");
  const [changed, setChanged] = useState<Record<string, string>>({});
  const [rerun, setRerun] = useState(false);
  return (
    <ActionDialog
      title={`Run ${dag}`}
      command={command("dag", "run", dag, ...(date ? ["--day", date] : []), rerun && "--rerun", ...paramWords(changed))}
      confirm="Start the run"
      run={async () => {
        const { run } = await body(
          api.POST("/dags/{dag}/runs", { ...ofDag(dag), body: { day: date, rerun, parameters: changed } }),
        );
        go(dagHref(dag, run));
        return `The run ${run} has started.`;
      }}
      onClose={onClose}
    >
      <p>One run starts now.</p>
      <Field label="Day" help="The day of the run's data interval. Leave it empty for the present time.">
        <input type="date" value={date} onChange={(event) => setDate(event.target.value)} />
      </Field>
      <Checkbox label="Run the day although the schedule has run it, or will" checked={rerun} onChange={setRerun} />
      {Object.entries(defaults).map(([name, value]) => (
        <Field key={name} label={name}>
          <input
            value={changed[name] ?? value}
            onChange={(event) => setChanged({ ...changed, [name]: event.target.value })}
          />
        </Field>
      ))}
    </ActionDialog>
  );
}

function Backfill({ dag: { dag }, onClose }: Props): ReactNode {
  const [request, setRequest] = useState(() => ({
    from: day(daysAgo(7)),
    to: day(daysAgo(1)),
    at_once: 1,
    rerun: false,
  }));
  const { from, to, at_once: atOnce, rerun } = request;
  const ask = (dryRun: boolean): Promise<Schema["BackfillPlan"]> =>
    body(api.PUT("/dags/{dag}/backfill", { ...ofDag(dag), body: { ...request, dry_run: dryRun } }));
  const complete = /^[2-9]/.test(from) && /^[2-9]/.test(to); // a year that is being typed begins with zeros
  const plan = useQuery({
    queryKey: ["backfill", dag, from, to, rerun],
    queryFn: () => ask(true),
    enabled: complete,
    ...onDemand,
  });
  return (
    <ActionDialog
      title={`Backfill ${dag}`}
      command={command(
        "dag",
        "backfill",
        dag,
        "--from",
        from,
        "--to",
        to,
        ...(atOnce > 1 ? ["--at-once", atOnce] : []),
        rerun && "--rerun",
      )}
      confirm="Start the backfill"
      disabled={!plan.data?.runs}
      run={async () => `The backfill starts ${plural((await ask(false)).runs ?? 0, "run")}.`}
      onClose={onClose}
    >
      <div className="row top">
        <Field label="First day">
          <input
            type="date"
            required
            value={from}
            onChange={(event) => setRequest({ ...request, from: event.target.value })}
          />
        </Field>
        <Field label="Last day">
          <input
            type="date"
            required
            value={to}
            onChange={(event) => setRequest({ ...request, to: event.target.value })}
          />
        </Field>
        <Field label="Runs at a time">
          <input
            type="number"
            required
            min={1}
            value={atOnce || ""}
            onChange={(event) => setRequest({ ...request, at_once: Number(event.target.value) })}
          />
        </Field>
      </div>
      <Checkbox
        label="Also run the intervals that have run before"
        checked={rerun}
        onChange={(on) => setRequest({ ...request, rerun: on })}
      />
      {complete && (
        <Load query={plan}>
          {({ runs = 0, skipped }) => (
            <p className="plan">
              This starts {plural(runs, "run")}, oldest first.
              {skipped ? ` It skips ${plural(skipped, "interval")} that ran before.` : ""}
            </p>
          )}
        </Load>
      )}
    </ActionDialog>
  );
}

/** An action that has no options. */
function Simple({
  title,
  words,
  effect,
  call,
  onClose,
}: Closable & { title: string; words: string[]; effect: string; call: () => Promise<unknown> }): ReactNode {
  return (
    <ActionDialog
      title={title}
      command={command("dag", ...words)}
      confirm={title.split(" ")[0]!}
      run={() => call().then(() => "Done.")}
      onClose={onClose}
    >
      <p>{effect}</p>
    </ActionDialog>
  );
}

export function DagActions({ dag }: { dag: Schema["DAG"] }): ReactNode {
  const { dag: name, paused } = dag;
  const pause = paused
    ? { title: `Resume ${name}`, words: ["resume", name], effect: "The schedule starts runs again." }
    : {
        title: `Pause ${name}`,
        words: ["pause", name],
        effect: "The schedule starts no more runs. Those that have started go on.",
      };
  return (
    <>
      <ActionButton text={paused ? "Resume" : "Pause"} icon={paused ? Play : Pause} role={needs.PauseDAG}>
        {(close) => (
          <Simple
            {...pause}
            call={() => api.PATCH("/dags/{dag}", { ...ofDag(name), body: { paused: !paused } })}
            onClose={close}
          />
        )}
      </ActionButton>
      <ActionButton text="Backfill" icon={CalendarRange} role={needs.Backfill} hidden={dag.backfill !== undefined}>
        {(close) => <Backfill dag={dag} onClose={close} />}
      </ActionButton>
      <ActionButton
        text="Stop the backfill"
        icon={Square}
        role={needs.StopBackfill}
        hidden={dag.backfill === undefined}
      >
        {(close) => (
          <Simple
            title="Stop the backfill"
            words={["backfill", name, "--stop"]}
            effect="The backfill starts no more runs."
            call={() => api.DELETE("/dags/{dag}/backfill", ofDag(name))}
            onClose={close}
          />
        )}
      </ActionButton>
      <ActionButton text="Run" icon={Play} kind="primary" role={needs.StartRun}>
        {(close) => <StartRun dag={dag} onClose={close} />}
      </ActionButton>
    </>
  );
}

interface Target {
  dag: string;
  run: string;
  /** Without it, the action is for the whole run. */
  task?: string;
}

/** Clears tasks, or marks them with a state. */
function ChangeTasks({
  dag,
  run,
  task,
  state,
  onClose,
}: Target & Closable & { state?: "success" | "failed" }): ReactNode {
  const params = { path: { dag, run } };
  const tasks = task ? [task] : [];
  const [rerun, setRerun] = useState(false);
  const ask = (dryRun: boolean): Promise<Schema["TaskChanges"]> =>
    body(
      state
        ? api.POST("/dags/{dag}/runs/{run}/mark", { params, body: { tasks, state, dry_run: dryRun } })
        : api.POST("/dags/{dag}/runs/{run}/clear", { params, body: { tasks, rerun, dry_run: dryRun } }),
    );
  const plan = useQuery({ queryKey: ["change tasks", dag, run, task, state], queryFn: () => ask(true), ...onDemand });
  const effects = {
    success: "A task that runs is stopped. Downstream tasks that have failed, or could not run, run again.",
    failed: "A task that runs is stopped, and is not retried.",
    clear: `${task ? "The task runs" : "The failed tasks run"} again, with all downstream tasks.`,
  };
  return (
    <ActionDialog
      title={state ? `Mark ${task ?? run} as ${state}` : `Clear ${task ?? run}`}
      command={command("dag", state ? "mark" : "clear", dag, run, state, task, rerun && "--rerun")}
      confirm={state ? "Mark" : "Clear"}
      danger={state === "failed"}
      disabled={!plan.data}
      run={async () => `${plural((await ask(false)).tasks.length, "task")} changed.`}
      onClose={onClose}
    >
      <p>{effects[state ?? "clear"]}</p>
      {!state && <Checkbox label="Also repeat finished SQL statements" checked={rerun} onChange={setRerun} />}
      <Load query={plan}>{({ tasks }) => <p className="plan">This changes {tasks.join(", ") || "no task"}.</p>}</Load>
    </ActionDialog>
  );
}

/** The actions on a run or a task that has a phase. */
export function TaskActions({ phase, ...target }: Target & { phase: string }): ReactNode {
  const { dag, run, task } = target;
  const cancel = (): Promise<unknown> => api.POST("/dags/{dag}/runs/{run}/cancel", { params: { path: { dag, run } } });
  return (
    <>
      <ActionButton
        text="Cancel"
        icon={Square}
        role={needs.CancelRun}
        hidden={task !== undefined || phase !== "running"}
      >
        {(close) => (
          <Simple
            title={`Cancel ${run}`}
            words={["cancel", dag, run]}
            effect="Its running tasks are stopped, and the others do not start."
            call={cancel}
            onClose={close}
          />
        )}
      </ActionButton>
      <ActionButton
        text="Clear"
        icon={Eraser}
        role={needs.ClearRun}
        hidden={task ? ["running", "waiting", "ready"].includes(phase) : phase === "success" || phase === "running"}
      >
        {(close) => <ChangeTasks {...target} onClose={close} />}
      </ActionButton>
      <ActionButton text="Mark success" icon={Check} role={needs.MarkTasks} hidden={phase === "success"}>
        {(close) => <ChangeTasks {...target} state="success" onClose={close} />}
      </ActionButton>
      <ActionButton text="Mark failed" icon={X} role={needs.MarkTasks} hidden={phase === "failed"}>
        {(close) => <ChangeTasks {...target} state="failed" onClose={close} />}
      </ActionButton>
    </>
  );
}
