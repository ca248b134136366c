import { useQuery, type UseQueryResult } from "@tanstack/react-query";
import { api, body, ofJob, type Schema } from "../../api/client";
import { onDemand } from "../../api/queries";

/** Reads the text of a job. version tells the job's versions apart. */
export const useSource = (job: string, version?: string): UseQueryResult<Schema["JobSource"]> =>
  useQuery({
    queryKey: ["source", job, version],
    queryFn: () => body(api.POST("/jobs/{id}/source", ofJob(job))),
    ...onDemand,
  });

/** Returns the project that has a job, and the job's path there. */
export async function placeOf(job: string): Promise<{ project: string; file?: string } | undefined> {
  const { projects } = await body(api.GET("/projects"));
  return projects.flatMap(({ project, resources }) =>
    (resources ?? []).filter(({ kind, name }) => kind === "job" && name === job).map(({ file }) => ({ project, file })),
  )[0];
}

/** Reads the text of a job, named by its path if it is in a project. */
export async function sourceInProject(job: string): Promise<Schema["JobSource"]> {
  const [source, place] = await Promise.all([body(api.POST("/jobs/{id}/source", ofJob(job))), placeOf(job)]);
  return { ...source, file: place?.file ?? source.file };
}
