import { createParser } from "eventsource-parser";
import { ApiError } from "./client";

/** The server sends a heartbeat every 15 seconds, so a longer silence means that the connection is lost. */
const silence = 40_000;

export const acceptEvents = { Accept: "text/event-stream" };

/** Passes the data of each server-sent event to receive, until the stream ends. */
export async function readEvents(
  stream: ReadableStream<Uint8Array> | null | undefined,
  receive: (data: string) => void,
): Promise<void> {
  if (!stream) throw new ApiError("The response has no events.", "no_response");
  const parser = createParser({ onEvent: (event) => receive(event.data) });
  const reader = stream.getReader();
  const decoder = new TextDecoder();
  for (;;) {
    const watchdog = setTimeout(() => void reader.cancel(), silence);
    const { done, value } = await reader.read().finally(() => clearTimeout(watchdog));
    if (done) return;
    parser.feed(decoder.decode(value, { stream: true }));
  }
}

/** Waits for some time, or until the signal aborts. */
export function pause(milliseconds: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      signal.removeEventListener("abort", end);
      resolve();
    };
    const timer = setTimeout(end, milliseconds);
    signal.addEventListener("abort", end);
  });
}
