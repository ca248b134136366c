// What a view shows while it loads, when it has nothing, and when it fails.
import type { UseQueryResult } from "@tanstack/react-query";
import { CircleAlert, Info, LoaderCircle, TriangleAlert } from "lucide-react";
import { Component, type ReactNode } from "react";
import { hasCode } from "../api/client";
import { useCan, type Role } from "../api/session";
import { sentence } from "../format";
import { Button } from "./Controls";

export type Tone = "ok" | "warn" | "bad" | "info" | "neutral";

export function Loading({ text = "Loading" }: { text?: string }): ReactNode {
  return (
    <p className="empty loading" role="status">
      <LoaderCircle className="spin" aria-hidden /> {text}…
    </p>
  );
}

export function Empty({ title, children }: { title: string; children?: ReactNode }): ReactNode {
  return (
    <div className="empty">
      <strong>{title}</strong>
      {children && <div>{children}</div>}
    </div>
  );
}

export function Notice({
  tone = "info",
  action,
  children,
}: {
  tone?: Tone;
  action?: ReactNode;
  children: ReactNode;
}): ReactNode {
  const Icon = tone === "bad" ? CircleAlert : tone === "warn" ? TriangleAlert : Info;
  return (
    <div className={`notice ${tone}`} role={tone === "bad" ? "alert" : "status"}>
      <Icon aria-hidden />
      <div>{children}</div>
      {action}
    </div>
  );
}

export function Failure({ error, retry }: { error: Error; retry?: () => unknown }): ReactNode {
  return (
    <Notice tone="bad" action={retry && <Button onClick={() => void retry()}>Try again</Button>}>
      {sentence(error.message)}
    </Notice>
  );
}

/** Shows the result of a query. An earlier result stays while the cluster cannot be reached, which the shell says. */
export function Load<T>({
  query,
  children,
}: {
  query: UseQueryResult<T>;
  children: (data: T) => ReactNode;
}): ReactNode {
  const { data, error, refetch } = query;
  if (error && (data === undefined || !hasCode(error, "unavailable", "no_response")))
    return <Failure error={error} retry={refetch} />;
  return data === undefined ? <Loading /> : children(data);
}

/** Shows its children only to users with a role. Others learn what they lack. */
export function Needs({ role, to, children }: { role: Role; to: string; children: ReactNode }): ReactNode {
  if (useCan()(role)) return children;
  return (
    <Empty title={`You need the role ${role} to ${to}`}>
      An admin of the cluster can give you a token that has it.
    </Empty>
  );
}

/** Keeps the failure of one view from emptying the whole page. */
export class Boundary extends Component<{ children: ReactNode }, { error?: Error }> {
  override state: { error?: Error } = {};

  static getDerivedStateFromError(error: Error): { error: Error } {
    return { error };
  }

  override render(): ReactNode {
    if (!this.state.error) return this.props.children;
    return (
      <Notice tone="bad" action={<Button onClick={() => location.reload()}>Reload</Button>}>
        This view cannot be shown. The cluster may be unreachable, or may have been upgraded. {this.state.error.message}
      </Notice>
    );
  }
}
