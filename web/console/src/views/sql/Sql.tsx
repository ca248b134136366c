import { Layers, Play, Radio, Square } from "lucide-react";
import { useEffect, useMemo, useState, type ReactNode } from "react";
import { ApiError, type Schema } from "../../api/client";
import { useProjects, useTables } from "../../api/queries";
import { needs, useCan } from "../../api/session";
import { count, duration, plural } from "../../format";
import { setQuery, useRoute } from "../../route";
import { Badge } from "../../ui/Badge";
import { Button, Segments, Select } from "../../ui/Controls";
import { ActionButton } from "../../ui/Dialog";
import { Editor } from "../../ui/Editor";
import { Grid } from "../../ui/Grid";
import { Card, Page } from "../../ui/Page";
import { Empty, Load, Loading, Needs, Notice } from "../../ui/States";
import { Code, matches, Name } from "../../ui/Text";
import { useDraft } from "../../ui/useDraft";
import { languages } from "./completion";
import { CreateView } from "./CreateView";
import { selectAll, type Dialect } from "./names";
import { useRun, type Run } from "./query";
import { ResultChart } from "./ResultChart";

const mostTables = 100;

function Catalog({ dialect, onChoose }: { dialect: Dialect; onChoose: (statement: string) => void }): ReactNode {
  const [filter, setFilter] = useState("");
  return (
    <Card title="Tables">
      <input
        type="search"
        aria-label="Filter the tables"
        placeholder="Filter"
        value={filter}
        onChange={(event) => setFilter(event.target.value)}
      />
      <Load query={useTables()}>
        {(tables) => (
          <div className="picks">
            {tables.length === 0 && <p className="muted">The lake has no table yet.</p>}
            {tables
              .filter(({ database, table }) => matches(filter, `${database}.${table}`))
              .slice(0, mostTables)
              .map((name) => (
                <button
                  key={`${name.database}.${name.table}`}
                  type="button"
                  onClick={() => onChoose(selectAll(name, null, dialect))}
                >
                  <Name text={`${name.database}.${name.table}`} />
                </button>
              ))}
          </div>
        )}
      </Load>
    </Card>
  );
}

function Result({ run }: { run: Run }): ReactNode {
  const { live, active, result, truncated, outcome, seconds, warnings, error } = run;
  const chart = useRoute().query.has("chart");
  const summary = [result && plural(result.rows.length, "row"), result && outcome, seconds && duration(seconds)]
    .filter(Boolean)
    .join(" · ");
  const tools = (
    <>
      {live && active && <Badge state="live" tone="ok" />}
      <small role="status" aria-live={live ? "off" : "polite"}>
        {summary}
      </small>
      {result && (
        <Segments
          label="Show the result as"
          value={chart ? "chart" : "grid"}
          options={[
            ["grid", "Grid"],
            ["chart", "Chart"],
          ]}
          onChange={(as) => setQuery({ chart: as === "chart" ? "on" : "" })}
        />
      )}
    </>
  );
  return (
    <Card title="Result" tools={tools} flush>
      {error && (
        <Notice tone="bad">
          <Code text={error.message} />
        </Notice>
      )}
      {warnings?.map((warning) => (
        <Notice key={warning} tone="warn">
          {warning}
        </Notice>
      ))}
      {truncated && result && (
        <Notice tone="warn">
          The result has more rows. These are the {live ? "newest" : "first"} {count(result.rows.length)}.
        </Notice>
      )}
      {active && !result?.rows.length && <Loading text={live ? "Waiting for rows" : "Running"} />}
      {!active && !error && !result?.rows.length && (
        <Empty title={result ? "The result has no rows" : (outcome ?? "Done")} />
      )}
      {result &&
        result.rows.length > 0 &&
        (chart ? <ResultChart data={result} /> : <Grid label="Result" data={result} />)}
    </Card>
  );
}

function Workbench({ projects }: { projects: Schema["Project"][] }): ReactNode {
  const { query } = useRoute();
  const [text, setText] = useDraft("sql", "");
  const [selected, setSelected] = useState("");
  const project = projects.length === 1 ? projects[0] : projects.find((p) => p.project === query.get("project"));
  const usual = project?.sql?.dialect ?? "duckdb";
  const dialect = (["duckdb", "spark", "flink"] as const).find((name) => name === query.get("dialect")) ?? usual;
  const { run, start, stop } = useRun(project?.project);
  const follows = useCan()(needs.FollowSQL);
  const statement = selected.trim() ? selected : text;
  // A link fills the editor, but never runs its statement.
  const linked = query.get("q");
  useEffect(() => {
    if (linked !== null) setText(linked);
  }, [linked, setText]);
  const edit = (typed: string): void => {
    setText(typed);
    if (linked !== null && typed !== linked) setQuery({ q: "" }); // or a reload would bring the link's text back
  };
  const execute = (live: boolean): void => {
    if (!statement.trim()) return;
    const used = live && dialect === "duckdb" ? "spark" : dialect;
    setQuery({ q: text.length < 4000 ? text : "", dialect: used === usual ? "" : used });
    start(statement, used, live);
  };
  const { error, statement: failed } = run ?? {};
  const faults = useMemo(
    () =>
      error instanceof ApiError && error.position && failed === text
        ? [{ ...error.position, message: error.message }]
        : [],
    [error, failed, text],
  );
  const empty = !statement.trim();
  return (
    <div className="workbench">
      <div className="stack">
        <Card>
          <Editor
            label="SQL statement"
            placeholder="SELECT * FROM …"
            text={text}
            language={languages[dialect]}
            faults={faults}
            onChange={edit}
            onSelect={setSelected}
            onRun={() => execute(false)}
          />
          <div className="row between">
            <div className="row">
              <Button kind="primary" icon={Play} disabled={empty} title="Ctrl-Enter" onClick={() => execute(false)}>
                {selected.trim() ? "Run the selection" : "Run"}
              </Button>
              {follows && (
                <Button
                  icon={Radio}
                  disabled={empty}
                  title="Runs it as a streaming query, in the dialect of Spark or Flink"
                  onClick={() => execute(true)}
                >
                  Run live
                </Button>
              )}
              {run?.active && (
                <Button icon={Square} onClick={stop}>
                  Stop
                </Button>
              )}
              <Select
                label="Dialect"
                value={dialect}
                options={[
                  ["duckdb", "DuckDB"],
                  ["spark", "Spark"],
                  ["flink", "Flink"],
                ]}
                onChange={(d) => setQuery({ dialect: d })}
              />
              {projects.length > 1 && (
                <Select
                  label="Project"
                  value={project?.project ?? ""}
                  options={[["", "Default"], ...projects.map((p): [string, string] => [p.project, p.project])]}
                  onChange={(name) => setQuery({ project: name, dialect: "" })}
                />
              )}
            </div>
            <ActionButton text="Create a view" icon={Layers} role={needs.CompileJob} hidden={empty}>
              {(close) => <CreateView query={statement} dialect={dialect} within={project} onClose={close} />}
            </ActionButton>
          </div>
        </Card>
        {run ? (
          <Result run={run} />
        ) : (
          <Empty title="Write a query, or choose a table">
            Ctrl-Enter runs it, and Ctrl-Space completes names. {follows && "Run live keeps the result up to date."}
          </Empty>
        )}
      </div>
      <Catalog dialect={dialect} onChoose={edit} />
    </div>
  );
}

export default function Sql(): ReactNode {
  const projects = useProjects();
  return (
    <Page title="SQL">
      <Needs role={needs.RunSQL} to="run SQL">
        {projects.isPending ? <Loading /> : <Workbench projects={projects.data?.projects ?? []} />}
      </Needs>
    </Page>
  );
}
