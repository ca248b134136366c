import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { api, body } from "../../api/client";
import { Loading, Notice } from "../../ui/States";

/** Stands in for a job whose file was just saved. No event tells of an apply that fails, so it asks. */
export function Starting(): ReactNode {
  const workspace = useQuery({
    queryKey: ["workspace"],
    queryFn: () => body(api.GET("/workspace")),
    refetchInterval: 2000,
  });
  if (workspace.data?.error)
    return <Notice tone="bad">weir dev has not applied the project: {workspace.data.error}</Notice>;
  return <Loading text="weir dev is starting the job" />;
}
