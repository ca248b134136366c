import { useQuery, type UseQueryResult } from "@tanstack/react-query";
import { api, body, ofJob, type Schema } from "../../api/client";

/** What the tabs of a table's page get. The dataset is missing if no job or DAG uses the table. */
export interface TableProps {
  table: Schema["Table"];
  dataset?: Schema["LineageDataset"];
}

/** Reads the steps of a job once for each of its versions. */
export const useOutline = ({ id, pack }: Schema["Job"]): UseQueryResult<Schema["JobSteps"]> =>
  useQuery({ queryKey: ["outline", id, pack], queryFn: () => body(api.GET("/jobs/{id}/steps", ofJob(id))) });

export const sinksOf = ({ steps }: Schema["JobSteps"], table: string): Schema["Step"][] =>
  steps.filter(({ role, dataset }) => role !== "source" && dataset?.kind === "table" && dataset.name === table);

export const dagsOf = ({ projects }: Schema["Projects"]): Schema["Resource"][] =>
  projects.flatMap(({ resources }) => resources ?? []).filter(({ kind }) => kind === "dag");
