import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { stringify } from "yaml";
import { api, body, type Schema } from "../../api/client";
import { onDemand } from "../../api/queries";
import { setQuery, useRoute } from "../../route";
import { Segments, Select } from "../../ui/Controls";
import { Editor } from "../../ui/Editor";
import { Card } from "../../ui/Page";
import { Load, Notice } from "../../ui/States";
import { languageOf } from "../deploy/languages";

const plainText: never[] = [];

/** The code of a DAG. With a run, that can also be the run's version. */
export default function DagCode({ dag: { dag, submitted }, run }: { dag: Schema["DAG"]; run?: string }): ReactNode {
  const { query } = useRoute();
  const version = query.get("version") ?? "";
  const request = { run: version === "newest" ? undefined : run };
  const code = useQuery({
    queryKey: ["code", dag, submitted, request],
    queryFn: () => body(api.POST("/dags/{dag}/code", { params: { path: { dag } }, body: request })),
    ...onDemand,
  });
  return (
    <Load query={code}>
      {({ files, definition, notes }) => {
        const all = [...files, { name: "Compiled definition", text: stringify(definition, { lineWidth: 0 }) }];
        const { name, text } =
          all.find(({ name }) => name === query.get("file")) ??
          files.find(({ tasks }) => tasks?.includes(query.get("task") ?? "")) ??
          all[0]!;
        const tools = (
          <>
            <Select
              label="File"
              value={name}
              options={all.map(({ name }) => [name, name])}
              onChange={(file) => setQuery({ file })}
            />
            {run && (
              <Segments
                label="Version"
                value={version}
                options={[
                  ["", `Run ${run}`],
                  ["newest", "Newest"],
                ]}
                onChange={(version) => setQuery({ version })}
              />
            )}
          </>
        );
        return (
          <Card title={name} tools={tools}>
            {notes?.map((note) => (
              <Notice key={note}>{note}</Notice>
            ))}
            <Editor
              key={name}
              label="Code of the DAG"
              text={text}
              language={/\.(py|sh)$/.test(name) ? plainText : languageOf(name)}
            />
          </Card>
        );
      }}
    </Load>
  );
}
