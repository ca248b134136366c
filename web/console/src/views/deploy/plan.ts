// Finds out what submitting a job would do, and does it.
import { api, body, hasCode, ofJob, type Schema } from "../../api/client";

/** The text of a flow or an SQL job, or a pack that weir build has written. */
export type Code = Schema["JobSource"] | File;

export interface Choices {
  params: Record<string, string>;
  parallelism?: number;
  /** The name of a pack's job, if it is not the one in the pack. */
  name?: string;
}

export interface Plan {
  compiled?: Schema["CompiledJob"];
  name?: string;
  /** The job of that name, if there is one. */
  existing?: Schema["Job"];
  /** Whether it runs, and is upgraded. */
  upgrade: boolean;
  preview?: Schema["ModelPreview"];
}

export const isOver = (phase: string): boolean => ["finished", "failed", "canceled"].includes(phase);

const compile = (source: Schema["JobSource"], { params }: Choices, dryRun: boolean): Promise<Schema["CompiledJob"]> =>
  body(api.POST("/packs/compile", { body: { ...source, params: { ...source.params, ...params }, dry_run: dryRun } }));

/** Makes a request with a new upload, because each request consumes one. */
async function requestOf(code: Code, choices: Choices): Promise<Schema["ModelRequest"]> {
  if (code instanceof File) {
    const headers = { "Content-Type": "application/octet-stream" };
    return {
      ...choices,
      pack: (await body(api.POST("/packs", { body: "", bodySerializer: () => code, headers }))).pack,
    };
  }
  const { pack, faults, params } = await compile(code, choices, false);
  if (!pack) throw new Error(faults?.map((fault) => fault.message).join("\n"));
  return { ...choices, params, pack };
}

export async function planOf(code: Code, choices: Choices): Promise<Plan> {
  const compiled = code instanceof File ? undefined : await compile(code, choices, true);
  const name = choices.name ?? compiled?.name;
  if (!name || compiled?.faults?.length) return { compiled, name, upgrade: false };
  const existing = await body(api.GET("/jobs/{id}", ofJob(name))).catch((error: unknown) => {
    if (!hasCode(error, "not_found")) throw error;
    return undefined;
  });
  if (!existing) return { compiled, name, upgrade: false };
  const preview = await body(api.POST("/jobs/{id}/plan", { ...ofJob(name), body: await requestOf(code, choices) }));
  return { compiled, name, existing, upgrade: !isOver(existing.phase), preview };
}

/** Carries a plan out, and returns the job's id. */
export async function deploy(
  code: Code,
  choices: Choices,
  { upgrade, name = "" }: Plan,
  dropState: boolean,
): Promise<string> {
  const request = { ...(await requestOf(code, choices)), allow_non_restored_state: dropState };
  const started = upgrade
    ? api.POST("/jobs/{id}/upgrade", { ...ofJob(name), body: request })
    : api.POST("/jobs", { body: request });
  return (await body(started)).jobid;
}

/** Reads lines of the form NAME=VALUE. */
export function parseParams(text: string): Record<string, string> | Error {
  const lines = text.split("\n").filter((line) => line.trim());
  const wrong = lines.find((line) => line.indexOf("=") < 1);
  if (wrong) return new Error(`The parameter "${wrong}" has no value. Write NAME=VALUE.`);
  return Object.fromEntries(
    lines.map((line) => [line.slice(0, line.indexOf("=")).trim(), line.slice(line.indexOf("=") + 1)]),
  );
}

/** Returns the end of a command that passes parameters. */
export function paramWords(params: Record<string, string>): string[] {
  const pairs = Object.entries(params).map(([name, value]) => `${name}=${value}`);
  return pairs.length ? ["--", ...pairs] : [];
}

/** The file's bytes as text. One that is not UTF-8 is refused, because replacing characters would change its meaning. */
export async function readText(file: File): Promise<string> {
  if (file.size > 4 << 20) throw new Error(`${file.name} has more than 4 MiB.`);
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(await file.arrayBuffer());
  } catch {
    throw new Error(`${file.name} is not UTF-8 text. Save it with that encoding.`);
  }
}
