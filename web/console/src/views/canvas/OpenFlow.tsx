import { useQuery } from "@tanstack/react-query";
import type { ComponentProps, ReactNode } from "react";
import { api, body, ofJob } from "../../api/client";
import { onDemand, useWorkspace } from "../../api/queries";
import { needs } from "../../api/session";
import { Load, Needs } from "../../ui/States";
import { storedDraft } from "../../ui/useDraft";
import { placeOf } from "../job/source";
import { Canvas } from "./Canvas";

const readFile = (path: string): Promise<{ path: string; text?: string; digest?: string }> =>
  body(api.POST("/workspace/read", { body: { path } }));

async function unusedName(): Promise<string> {
  const taken = new Set((await body(api.GET("/lineage"))).jobs.map(({ name }) => name));
  let name = "new_flow";
  for (let n = 2; taken.has(name); n++) name = `new_flow_${n}`;
  return name;
}

/** Reads a flow from a file of the user or of the project, or from a job. A job of the project is opened from its file. */
async function open(from: string, name: string, project?: string): Promise<ComponentProps<typeof Canvas>["opened"]> {
  if (from === "new") return { text: `flow: ${await unusedName()}\n` };
  if (from === "local") {
    const text = storedDraft(`file ${name}`);
    if (text === null)
      throw new Error(`${name} is a file on the machine of whoever opened it. Open it again under Flows.`);
    return { text };
  }
  const place = from === "job" ? await placeOf(name) : undefined;
  const path = from === "file" ? name : place && place.project === project ? place.file : undefined;
  if (path) return { text: "", ...(await readFile(path)) };
  const { file, text, params } = await body(api.POST("/jobs/{id}/source", ofJob(name)));
  if (file.endsWith(".sql")) throw new Error(`${name} is an SQL job. The canvas edits only flows.`);
  return { text, params };
}

function Opened({ from, name, project }: { from: string; name: string; project?: string }): ReactNode {
  const flow = useQuery({
    queryKey: ["flow", from, name],
    queryFn: async () => {
      const [opened, components] = await Promise.all([open(from, name, project), body(api.GET("/flow-components"))]);
      return { opened, components };
    },
    ...onDemand,
  });
  // A draft belongs to the version that it began from, so that saving it cannot undo somebody else's change.
  return (
    <Load query={flow}>
      {(loaded) => (
        <Canvas
          draft={["flow", from, name, loaded.opened.digest].filter(Boolean).join(" ")}
          project={project}
          {...loaded}
        />
      )}
    </Load>
  );
}

export default function OpenFlow(props: { from: string; name: string }): ReactNode {
  const workspace = useWorkspace();
  return (
    <Needs role={needs.CompileJob} to="edit flows">
      <Load query={workspace}>{({ project }) => <Opened {...props} project={project} />}</Load>
    </Needs>
  );
}
