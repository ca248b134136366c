import type { ReactNode } from "react";
import type { Schema } from "../../api/client";
import { dateTime } from "../../format";
import { Notice } from "../../ui/States";

type Coverage = NonNullable<Schema["Table"]["coverage"]>;
type Exception = NonNullable<Coverage["exceptions"]>[number];

/** Says where and since when a dataset may differ from its query, in the words of weir status. */
export function describeException({ columns, since, reason, from }: Exception): string {
  const when = since ? `since ${dateTime(since)}` : "from this change on";
  const origin = from ? ` (inherited from ${from})` : "";
  return `${columns?.join(", ") ?? "All rows"}: exact only for input ${when}, because ${reason}${origin}.`;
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
