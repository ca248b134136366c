import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { api, body, type Schema } from "../../api/client";
import { useProjects } from "../../api/queries";
import { commitOf, dateTime } from "../../format";
import { href } from "../../route";
import { Badge } from "../../ui/Badge";
import { List } from "../../ui/List";
import { Card, Page } from "../../ui/Page";
import { Empty, Load } from "../../ui/States";
import { appliedBy, Deployment, Progress, took, whileApplying } from "./Deployment";

const noteOf = ({ first: { restores, partial } }: Schema["Deployment"]): string =>
  [restores && `back to ${restores}`, partial && "in part"].filter(Boolean).join(", ");

function OfProject({ project }: { project: string }): ReactNode {
  const query = useQuery({
    queryKey: ["deployments", project],
    queryFn: () => body(api.GET("/projects/{project}/deployments", { params: { path: { project } } })),
    refetchInterval: ({ state }) => whileApplying(state.data?.deployments[0]),
  });
  return (
    <Card title={project} flush>
      <Load query={query}>
        {({ deployments }) => (
          <List
            label={`Deployments of ${project}`}
            rows={deployments}
            first={15}
            empty={<Empty title="The cluster has no record of an apply" />}
            columns={[
              {
                title: "Deployment",
                cell: (d) => (
                  <>
                    <a href={href(["deployments", project, String(d.first.revision)])}>Revision {d.last.revision}</a>{" "}
                    <small>{noteOf(d)}</small>
                  </>
                ),
              },
              { title: "State", cell: (d) => <Badge state={d.state} /> },
              { title: "Progress", cell: (d) => <Progress deployment={d} /> },
              { title: "Commit", cell: (d) => commitOf(d.first) },
              { title: "By", kind: "text", cell: appliedBy },
              { title: "Began", cell: (d) => dateTime(d.first.applied) },
              { title: "Took", kind: "number", cell: took },
            ]}
          />
        )}
      </Load>
    </Card>
  );
}

export default function Deployments({ project, revision }: { project?: string; revision?: string }): ReactNode {
  const all = useProjects();
  if (project && revision) return <Deployment project={project} revision={revision} />;
  return (
    <Page title="Deployments">
      <Load query={all}>
        {({ projects }) => {
          const names = project ? [project] : projects.map((p) => p.project);
          if (names.length) return names.map((name) => <OfProject key={name} project={name} />);
          return (
            <Empty title="Nothing was deployed yet">
              Each <code>weir apply</code> of a project appears here, with its plan and its progress.
            </Empty>
          );
        }}
      </Load>
    </Page>
  );
}
