import type { ReactNode } from "react";
import type { Schema } from "../../api/client";
import { needs, useCan } from "../../api/session";
import { href, useRoute } from "../../route";
import { Editor } from "../../ui/Editor";
import { Card, Facts } from "../../ui/Page";
import { Load } from "../../ui/States";
import { languageOf } from "../deploy/languages";
import { useSource } from "./source";

export default function Definition({ job }: { job: Schema["Job"] }): ReactNode {
  const line = Number(useRoute().query.get("line")) || undefined;
  const edits = useCan()(needs.CompileJob);
  return (
    <Load query={useSource(job.id, job.pack)}>
      {({ file, text, params = {} }) => (
        <Card
          title={file}
          tools={
            edits && !file.endsWith(".sql") && <a href={href(["flows", "job", job.pipeline])}>Open on the canvas</a>
          }
        >
          {Object.keys(params).length > 0 && <Facts items={Object.entries(params)} />}
          <Editor label="Text of the job" text={text} language={languageOf(file)} line={line} />
        </Card>
      )}
    </Load>
  );
}
