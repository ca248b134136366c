// Components for users' text, which may be long and in any script.
import { Check, Copy } from "lucide-react";
import { useState, type ReactNode } from "react";
import { ago, dateTime } from "../format";
import { Button } from "./Controls";

/** A name on one line. It is cut short if it does not fit, and is a link if it has a page. */
export function Name({ text, to }: { text: string; to?: string }): ReactNode {
  const Tag = to ? "a" : "span";
  return (
    <Tag className="name" href={to} title={text} dir="auto">
      {text}
    </Tag>
  );
}

export function When({ time, now }: { time?: string; now?: string }): ReactNode {
  return <span title={time && dateTime(time)}>{ago(time, now)}</span>;
}

/** Preformatted text, such as an error or a record. */
export function Code({ text }: { text: string }): ReactNode {
  return (
    <pre className="code" tabIndex={0}>
      {text}
    </pre>
  );
}

export function CommandLine({ text }: { text: string }): ReactNode {
  const [copied, setCopied] = useState<string>();
  return (
    <div className="command-line">
      <Code text={text} />
      {isSecureContext && (
        <Button
          icon={copied === text ? Check : Copy}
          label="Copy the command"
          kind="quiet"
          onClick={() => void navigator.clipboard.writeText(text).then(() => setCopied(text))}
        />
      )}
    </div>
  );
}

/** The Markdown of an option's documentation. Code spans are formatted, and links become their text. */
export function Doc({ text }: { text: string }): ReactNode {
  const parts = text.replace(/\[([^\]]+)\]\([^)]*\)/g, "$1").split("`");
  return parts.map((part, i) => (i % 2 ? <code key={i}>{part}</code> : part));
}

/** Says whether each word of a filter is in one of some texts. */
export function matches(filter: string, ...texts: (string | undefined)[]): boolean {
  const all = texts.join(" ").toLowerCase();
  return filter
    .toLowerCase()
    .split(/\s+/)
    .every((word) => all.includes(word));
}
