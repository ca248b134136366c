import type { Schema } from "../../api/client";

type Lineage = Schema["Lineage"];

/** Returns the ids of some datasets, of all that they are computed from, and of all that are computed from them. */
export function around({ edges }: Lineage, datasets: Schema["LineageDataset"][]): Set<string> {
  const reach = (from: "from" | "to", to: "from" | "to"): Set<string> => {
    const next = Map.groupBy(edges, (edge) => edge[from]);
    const reached = new Set(datasets.map(({ id }) => id));
    for (const id of reached) next.get(id)?.forEach((edge) => reached.add(edge[to]));
    return reached;
  };
  return new Set([...reach("from", "to"), ...reach("to", "from")]);
}

/** Returns one project's part of a lineage, with the problems elsewhere that make its datasets stale. */
export function inProject(all: Lineage, project: string): Lineage {
  const datasets = all.datasets.filter((d) => d.projects?.includes(project));
  return {
    ...all,
    datasets,
    problems: all.problems.filter((p) => p.project === project || datasets.some((d) => d.because === p.id)),
    jobs: all.jobs.filter((job) => job.project === project),
    dags: all.dags.filter((dag) => dag.project === project),
  };
}
