import type { Schema } from "../../api/client";

type Lineage = Schema["Lineage"];

/** Returns one project's part of a lineage, with the problems elsewhere that make its datasets stale. */
export function inProject(all: Lineage, project: string): Lineage {
  const datasets = all.datasets.filter((d) => d.projects?.includes(project));
  return {
    ...all,
    datasets,
    problems: all.problems.filter((p) => p.project === project || datasets.some((d) => d.because === p.id)),
    findings: all.findings?.filter((p) => p.project === project),
    jobs: all.jobs.filter((job) => job.project === project),
    dags: all.dags.filter((dag) => dag.project === project),
  };
}
