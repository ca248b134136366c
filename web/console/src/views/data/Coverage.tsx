import type { ReactNode } from "react";
import type { Schema } from "../../api/client";
import { dateTime } from "../../format";
import { Notice } from "../../ui/States";

type Coverage = NonNullable<Schema["Table"]["coverage"]>;
type Exception = NonNullable<Coverage["exceptions"]>[number];

/** Says where and since when a dataset may differ from its query, in the words of weir status. */
export function describeException({ cause, columns, since, reason, from }: Exception): string {
  const start = since ? `for input since ${dateTime(since)}` : "for input from this change on";
  const when = cause === "skipped_commits" ? "while the input is only appended to" : start;
  const origin = from ? ` (inherited from ${from})` : "";
  return `${columns?.join(", ") ?? "All rows"}: exact only ${when}, because ${reason}${origin}.`;
}

/** The exceptions of a table, and why there may be others. */
export function CoverageNotices({ coverage }: { coverage?: Coverage }): ReactNode {
  return (
    <>
      {coverage?.exceptions?.map((exception, i) => (
        <Notice key={i} tone="warn">
          {describeException(exception)}
        </Notice>
      ))}
      {coverage?.unknown && <p>It is not known whether it equals its query, because {coverage.unknown}.</p>}
    </>
  );
}
