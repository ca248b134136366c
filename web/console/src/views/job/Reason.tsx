import type { ReactNode } from "react";
import { withoutPlace } from "../../format";
import { Doc } from "../../ui/Text";

const badRecord = /^(.*) \(to skip this record: (weir errors skip .* --offset \d+)\)\.? ?(.*)$/s;

/** Why something failed, in at most three lines. Each cure for a bad record has a line of its own. */
export function Reason({ text }: { text: string }): ReactNode {
  const [, cause, skip, cure] = badRecord.exec(withoutPlace(text)) ?? [];
  if (!cause) return <span className="clamp">{withoutPlace(text)}</span>;
  return (
    <span className="clamp reason">
      {cause}.
      <br />
      To skip this record: <code>{skip}</code>
      <br />
      <Doc text={cure!} />
    </span>
  );
}
