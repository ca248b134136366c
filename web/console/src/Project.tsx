import { GitCommitHorizontal } from "lucide-react";
import type { ReactNode } from "react";
import type { Schema } from "./api/client";
import { useProjects } from "./api/queries";
import { commitOf } from "./format";
import { dagHref, datasetHref, href, jobHref, lettersHref, useRoute } from "./route";
import { Badge } from "./ui/Badge";
import { Wrapped } from "./ui/Layers";

/** Returns the pages of what a project owns. */
function pagesOf({ project, resources }: Schema["Project"]): (string | undefined)[] {
  const pages = (resources ?? []).flatMap(({ kind, name, alias, outputs }) => {
    const written = (outputs ?? []).map(({ dataset }) => dataset && datasetHref(dataset));
    if (kind === "job") return [...written, jobHref(name), jobHref(alias ?? name), lettersHref(name)];
    if (kind === "dag") return [...written, dagHref(name)];
    const [bare = "", connection] = name.replace(/^topic:/, "").split("@");
    return datasetHref({ kind, name: bare, connection });
  });
  return [...pages, href(["deployments", project])];
}

/** Names the project that the page is about, with its environment and its commit, or else all of the cluster. */
export function CurrentProject(): ReactNode {
  const { path, query } = useRoute();
  const { data, error } = useProjects();
  const here = `${href(path)}/`;
  const owner = data?.projects.find(
    (p) => p.project === query.get("project") || pagesOf(p).some((page) => page && here.startsWith(`${page}/`)),
  );
  const shown = owner ? [owner] : data?.projects;
  return (
    <div className="projects" role="group" aria-label="Deployed version">
      {shown?.map((p) => (
        <a key={p.project} href={href(["deployments", p.project])}>
          <Wrapped text={p.project} />
          <span className="badge info">{p.environment}</span>
          {p.state && p.state !== "applied" && <Badge state={p.state} />}
          <small title={p.commit}>
            <GitCommitHorizontal aria-hidden /> {commitOf(p)}
          </small>
        </a>
      ))}
      {shown?.length === 0 && <small>No project is deployed</small>}
      {!shown && error && <small title={error.message}>The projects cannot be read</small>}
    </div>
  );
}
