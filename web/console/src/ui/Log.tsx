import { useEffect, useLayoutEffect, useRef, useState, type ReactNode } from "react";
import { hasCode } from "../api/client";
import { useVisible } from "../api/events";
import { pause } from "../api/stream";
import { count } from "../format";
import { Empty, Failure, Loading, Notice } from "./States";
import { matches } from "./Text";

/** Reads the part of a log after a cursor. The server waits for new text. It must not change between renderings. */
export type ReadLog = (
  query: { after?: string; wait?: number },
  signal: AbortSignal,
) => Promise<{ data?: string; response: Response }>;

interface State {
  text: string;
  over: boolean;
  warning: string | null;
  error?: Error;
}

const mostLines = 2000;
const mostChars = 1 << 20;

function useLog(read: ReadLog): State | undefined {
  const [state, setState] = useState<State>();
  const after = useRef<string>(undefined);
  const visible = useVisible();
  useEffect(() => {
    if (!visible) return;
    const controller = new AbortController();
    const { signal } = controller;
    void (async () => {
      while (!signal.aborted) {
        try {
          const { data = "", response } = await read(
            { after: after.current, wait: after.current ? 25 : undefined },
            signal,
          );
          const over = response.headers.get("Weir-Over") === "true";
          after.current = response.headers.get("Weir-After") ?? undefined;
          setState((old) => ({
            text: ((old?.text ?? "") + data).slice(-mostChars),
            over,
            warning: response.headers.get("Weir-Warning"),
          }));
          if (over && (!data || !after.current)) return;
          await pause(after.current ? 200 : 1000, signal);
        } catch (error) {
          if (signal.aborted) return;
          if (!hasCode(error, "unavailable", "no_response"))
            return setState({ text: "", over: true, warning: null, error: error as Error });
          await pause(2000, signal);
        }
      }
    })();
    return () => controller.abort();
  }, [read, visible]);
  return state;
}

const toneOfLine = (line: string): string | undefined =>
  /\bERROR\b/.test(line) ? "bad" : /\bWARN(ING)?\b/.test(line) ? "warn" : undefined;

/** Returns which lines quote the statement at which an SQL task has failed. */
function failedStatement(lines: string[]): boolean[] {
  let inside = false;
  return lines.map(
    (line) => (inside = /^This statement of .* failed:$/.test(line) || (inside && /^ *\d+ \|/.test(line))),
  );
}

/** A log that grows while it is open. Give it another key for another log. */
export function Log({ read, filter = "" }: { read: ReadLog; filter?: string }): ReactNode {
  const log = useLog(read);
  const box = useRef<HTMLPreElement>(null);
  const following = useRef(true);
  useLayoutEffect(() => {
    if (following.current) box.current?.scrollTo(0, box.current.scrollHeight);
  }, [log?.text, filter]);
  if (!log) return <Loading />;
  if (log.error) return <Failure error={log.error} />;
  if (!log.text)
    return (
      <Empty title={log.over ? "The log is empty" : "Nothing is logged yet"}>
        {!log.over && "New lines appear here."}
      </Empty>
    );
  const lines = log.text
    .trimEnd()
    .split("\n")
    .filter((line) => matches(filter, line));
  if (lines.length === 0) return <Empty title="No line matches the filter" />;
  const shown = lines.slice(-mostLines);
  const failed = failedStatement(shown);
  return (
    <>
      {log.warning && <Notice tone="warn">{log.warning}</Notice>}
      {(lines.length > mostLines || log.text.length === mostChars) && (
        <Notice>These are the last {count(Math.min(lines.length, mostLines))} lines. The command line has all.</Notice>
      )}
      <pre
        ref={box}
        className="code log"
        tabIndex={0}
        role="log"
        aria-label="Log"
        aria-live="off"
        onScroll={({ currentTarget: pre }) =>
          (following.current = pre.scrollHeight - pre.scrollTop - pre.clientHeight < 24)
        }
      >
        {shown.map((line, i) => (
          <span key={i} className={failed[i] ? "bad" : toneOfLine(line)}>
            {line + "\n"}
          </span>
        ))}
      </pre>
    </>
  );
}
