// Three views of a DAG's runs: a grid of many, and the graph and the Gantt chart of one.
import { useEffect, useRef, useState, type ReactNode } from "react";
import type { Schema } from "../../api/client";
import { dateTime, duration } from "../../format";
import { dagHref, hrefWith } from "../../route";
import { Badge, toneOfTask } from "../../ui/Badge";
import { Graph } from "../../ui/Graph";
import { Empty } from "../../ui/States";
import { Name } from "../../ui/Text";
import { Cell } from "./Cell";
import { attemptsOf, oldestFirst, secondsOf, tasksOf } from "./runs";

interface Props {
  dag: Schema["DAG"];
  run?: Schema["Run"];
  task?: string;
}

export function RunGrid({ dag, run: current, task }: Props): ReactNode {
  const runs = oldestFirst(dag.grid ?? []);
  const names = [...new Set([...(dag.tasks ?? []), ...runs.flatMap((run) => run.tasks ?? [])].map((t) => t.task))];
  const longest = Math.max(0, ...runs.map((run) => secondsOf(run) ?? 0));
  const box = useRef<HTMLDivElement>(null);
  useEffect(() => {
    box.current?.scrollTo(box.current.scrollWidth, 0);
  }, [runs.length]);
  if (runs.length === 0) return <Empty title="This DAG has not run yet">Run it now, or backfill past days.</Empty>;
  return (
    <div ref={box} className="scroll run-grid" tabIndex={0} role="group" aria-label="Runs and tasks">
      <table aria-label="Runs and tasks">
        <thead>
          {longest > 0 && (
            <tr>
              <th>Up to {duration(longest)}</th>
              {runs.map((run) => {
                const seconds = secondsOf(run);
                const label = `${run.run} took ${duration(seconds)}`;
                return (
                  <td key={run.run} data-current={run.run === current?.run}>
                    {seconds !== undefined && (
                      <span
                        className={`run-bar ${toneOfTask(run.phase)}`}
                        style={{ height: (seconds / longest) * 40 }}
                        role="img"
                        aria-label={label}
                        title={label}
                      />
                    )}
                  </td>
                );
              })}
            </tr>
          )}
          <tr>
            <th>Run</th>
            {runs.map(({ run, phase, day }) => (
              <th key={run} data-current={run === current?.run}>
                <span className="run-name" aria-hidden>
                  {day}
                </span>
                <Cell name={run} phase={phase} to={dagHref(dag.dag, run)} />
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {names.map((name) => (
            <tr key={name}>
              <th scope="row">
                <Name text={name} />
              </th>
              {runs.map(({ run, tasks }) => {
                const phase = tasks?.find((t) => t.task === name)?.phase;
                return (
                  <td key={run} data-current={run === current?.run}>
                    {phase && (
                      <Cell
                        name={`${name} in ${run}`}
                        phase={phase}
                        to={dagHref(dag.dag, run, { task: name })}
                        current={run === current?.run && name === task}
                      />
                    )}
                  </td>
                );
              })}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

export function TaskGraph({ dag, run, task }: Props): ReactNode {
  const tasks: { task: string; after?: string[]; phase?: string }[] = run ? tasksOf(run) : (dag.tasks ?? []);
  const nodes = tasks.map(({ task: name, phase }) => ({
    id: name,
    content: (
      <a
        className={`node ${phase ? toneOfTask(phase) : ""}`}
        href={hrefWith({ task: name, item: "" })}
        aria-current={name === task}
      >
        <div className="node-title">
          <Name text={name} />
        </div>
        <div className="node-foot">
          <Name text={dag.tasks?.find((t) => t.task === name)?.does.replace("/bin/sh -c ", "") ?? ""} />
          {phase && <Badge state={phase} tone={toneOfTask(phase)} />}
        </div>
      </a>
    ),
  }));
  const edges = tasks.flatMap(({ task: to, after = [] }) =>
    after.filter((from) => tasks.some((t) => t.task === from)).map((from) => ({ from, to })),
  );
  return <Graph label="Tasks of the DAG" nodes={nodes} edges={edges} nodeSize={[200, 66]} focus={task} />;
}

export function Gantt({ run }: Props): ReactNode {
  const [now, setNow] = useState(() => Date.now());
  const running = run?.phase === "running";
  useEffect(() => {
    const timer = running ? setInterval(() => setNow(Date.now()), 1000) : undefined;
    return () => clearInterval(timer);
  }, [running]);
  const mapped = new Set(run?.tasks?.filter(({ item }) => item).map(({ task }) => task));
  const rows = (run?.tasks ?? [])
    .filter(({ task, item }) => item ?? !mapped.has(task))
    .map((task) => ({ task, attempts: attemptsOf(task) }));
  const all = rows.flatMap(({ attempts }) => attempts);
  if (all.length === 0) return <Empty title="No task of this run has started" />;
  const start = Math.min(...all.map(({ began }) => began));
  const span = Math.max(1, ...all.map(({ ended = now }) => ended - start));
  return (
    <div className="gantt padded">
      <small>{dateTime(start)}</small>
      <div className="row between" aria-hidden>
        {[0, 0.5, 1].map((share) => (
          <small key={share}>{duration((span * share) / 1000)}</small>
        ))}
      </div>
      {rows.map(({ task: { task, item }, attempts }) => [
        <Name key={`${task} ${item} name`} text={item ? `${task} [${item}]` : task} to={hrefWith({ task, item })} />,
        <div key={`${task} ${item}`} className="lane">
          {attempts.map(({ number, began, ended, failed }) => {
            const length = Math.max(0, (ended ?? now) - began);
            const label = `Try ${number}: ${ended === undefined ? "running" : failed ? "failed" : "succeeded"}, ${duration(length / 1000)}`;
            const style = { left: `${((began - start) / span) * 100}%`, width: `${(length / span) * 100}%` };
            return (
              <span
                key={began}
                className={ended === undefined ? "info" : failed ? "bad" : "ok"}
                style={style}
                role="img"
                aria-label={label}
                title={label}
              />
            );
          })}
        </div>,
      ])}
    </div>
  );
}
