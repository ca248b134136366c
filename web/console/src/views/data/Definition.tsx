import { StandardSQL } from "@codemirror/lang-sql";
import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { api, body, type Schema } from "../../api/client";
import { onDemand, useJob, useLineage, useProjects } from "../../api/queries";
import { needs } from "../../api/session";
import { dagHref, datasetId, jobHref, useRoute } from "../../route";
import { Editor } from "../../ui/Editor";
import { Card, Facts } from "../../ui/Page";
import { Empty, Load, Needs } from "../../ui/States";
import { languageOf } from "../deploy/languages";
import { useSource } from "../job/source";
import { dagsOf, sinksOf, useOutline, type TableProps } from "./writers";

/** Returns the statements of a script that have some lines, or else the whole script. */
function statementsAt(script: string, lines: number[]): string {
  const lineAt = (offset: number): number => script.slice(0, offset).split("\n").length;
  const found = StandardSQL.language.parser
    .parse(script)
    .topNode.getChildren("Statement")
    .filter(({ from, to }) => lines.some((line) => lineAt(from) <= line && line <= lineAt(to)));
  return found.map(({ from, to }) => script.slice(from, to)).join("\n\n") || script;
}

function Source({ job, table }: { job: Schema["Job"]; table: string }): ReactNode {
  const outline = useOutline(job).data;
  const lines = outline ? sinksOf(outline, table).flatMap(({ line }) => line ?? []) : [];
  const whole = <a href={jobHref(job.pipeline, { tab: "definition", line: lines[0] })}>The whole job</a>;
  return (
    <Load query={useSource(job.id, job.pack)}>
      {({ file, text, params = {} }) => (
        <Card title={lines[0] ? `${file}, line ${lines[0]}` : file} tools={whole}>
          {Object.keys(params).length > 0 && <Facts items={Object.entries(params)} />}
          <Editor
            label="Definition"
            text={/\.sql$/i.test(file) ? statementsAt(text, lines) : text}
            language={languageOf(file)}
          />
        </Card>
      )}
    </Load>
  );
}

function OfJob({ name, table }: { name: string; table: string }): ReactNode {
  const query = useJob(name);
  if (useLineage().data?.jobs.find((job) => job.name === name)?.language === "go")
    return <Empty title={`The Go job ${name} writes it`}>The cluster does not have its source code.</Empty>;
  return <Load query={query}>{(job) => <Source job={job} table={table} />}</Load>;
}

function OfDag({ name, table }: { name: string; table: string }): ReactNode {
  const { data } = useProjects();
  const outputs = data && dagsOf(data).find((dag) => dag.name === name)?.outputs;
  const tasks = outputs?.filter(({ dataset }) => datasetId(dataset!) === table).map(({ task }) => task);
  const code = useQuery({
    queryKey: ["code", name],
    queryFn: () => body(api.POST("/dags/{dag}/code", { params: { path: { dag: name } }, body: {} })),
    ...onDemand,
  });
  const whole = <a href={dagHref(name, undefined, { tab: "code" })}>The DAG {name}</a>;
  return (
    <Load query={code}>
      {({ files }) => {
        const scripts = files.filter((file) => file.tasks?.some((task) => tasks?.includes(task)));
        if (scripts.length === 0) return <Empty title="A task writes it">{whole}</Empty>;
        return scripts.map((file) => (
          <Card key={file.name} title={file.name} tools={whole}>
            <Editor label="Definition" text={file.text} language={languageOf(file.name)} />
          </Card>
        ));
      }}
    </Load>
  );
}

/** The SQL or the flow that computes a table, as its author wrote it. An earlier version has the query of its time. */
export default function Definition({ table, dataset }: TableProps): ReactNode {
  const stored = table.view ?? table.properties?.["weir.view.definition"];
  const pinned = useRoute().query.has("version");
  if (!stored && !dataset?.jobs && !dataset?.dags) return <Empty title="No job or DAG of this cluster writes it" />;
  return (
    <Needs role={needs.JobSource} to="see the definition">
      {stored && (pinned || !dataset?.jobs) ? (
        <Card title={table.view ? "Query" : `Query of version ${table.version}`}>
          <Editor label="Definition" text={stored} language={languageOf(".sql")} />
        </Card>
      ) : (
        dataset?.jobs?.map((name) => <OfJob key={name} name={name} table={dataset.id} />)
      )}
      {dataset?.dags?.map((name) => (
        <OfDag key={name} name={name} table={dataset.id} />
      ))}
    </Needs>
  );
}
