// Kafka's messages as the REST API has them, with bytes in base64.
import { api, body, type Schema } from "../../api/client";

export interface TopicPath {
  connection: string;
  topic: string;
}

export const readMessages = (
  path: TopicPath,
  request: Schema["MessagesRequest"],
  signal: AbortSignal,
): Promise<Schema["Messages"]> =>
  body(api.POST("/kafka/{connection}/topics/{topic}/messages", { params: { path }, body: request, signal }));

export const encode = (text: string): string =>
  btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(""));

export const partitionOptions = (partitions: Schema["Partition"][], none: string): [string, string][] => [
  ["", none],
  ...partitions.map(({ partition }): [string, string] => [`${partition}`, `${partition}`]),
];

/** Returns bytes as text if they are UTF-8, and otherwise in hexadecimal. */
export function decode(base64: string | null): string | null {
  if (base64 === null) return null;
  const bytes = Uint8Array.from(atob(base64), (c) => c.charCodeAt(0));
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return `binary: ${Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ")}`;
  }
}
