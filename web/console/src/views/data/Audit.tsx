import type { ReactNode } from "react";
import type { Schema } from "../../api/client";
import { When } from "../../ui/Text";

type Audit = NonNullable<Schema["Lineage"]["datasets"][number]["audit"]>;

function outcome(check: Audit["rows"], scope = ""): string {
  if (check.outcome === "not_checked") return `not checked, because ${check.reason}`;
  return check.outcome === "passed" ? `passed${scope}` : "failed";
}

/** Says when a view was last audited, and what was not checked, in the words of weir status. */
export function LastAudit({ audit }: { audit: Audit }): ReactNode {
  if (!audit.at) return <p className="muted">Not audited, because {audit.rows.reason}.</p>;
  const keys = ` for ${Number((100 * audit.covered).toPrecision(3))}% of the keys`;
  return (
    <p className="muted">
      Last audit <When time={audit.at} />: rows {outcome(audit.rows, keys)}; state {outcome(audit.state)}.
      {audit.changed && " The view has changed since."}
    </p>
  );
}
