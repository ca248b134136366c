import { keepPreviousData, useQuery, type UseQueryResult } from "@tanstack/react-query";
import { onDemand } from "../api/queries";
import workerUrl from "./layout.worker?worker&url";

/** What the layout of a graph depends on. */
export interface Shape {
  nodes: string[];
  edges: [from: string, to: string][];
  width: number;
  height: number;
  /** The space between a node and the next one along an edge. */
  distance: number;
  down: boolean;
}

export interface Layout {
  positions: Map<string, { x: number; y: number }>;
  width: number;
  height: number;
}

interface TrustedTypes {
  createPolicy(name: string, rules: { createScriptURL(): string }): { createScriptURL(url: string): string };
}

// The Content-Security-Policy accepts a script's URL only from a policy. This one knows a single URL.
const policy = (window as { trustedTypes?: TrustedTypes }).trustedTypes?.createPolicy("layout", {
  createScriptURL: () => workerUrl,
});
const worker = new Worker(policy?.createScriptURL(workerUrl) ?? workerUrl);
const failed = new Promise<Error>((resolve) =>
  worker.addEventListener("error", () => resolve(new Error("The graph cannot be laid out. Load the page again."))),
);

function layOut(shape: Shape): Promise<Layout> {
  return new Promise((resolve, reject) => {
    const { port1, port2 } = new MessageChannel();
    port1.onmessage = ({ data }: MessageEvent<Layout>) => {
      port1.close();
      resolve(data);
    };
    void failed.then(reject);
    worker.postMessage(shape, [port2]);
  });
}

export function useLayout(shape: Shape): UseQueryResult<Layout> {
  return useQuery({
    queryKey: ["layout", JSON.stringify(shape)],
    queryFn: () => layOut(shape),
    placeholderData: keepPreviousData,
    ...onDemand,
  });
}
