import { useState, type ReactNode } from "react";
import { api, body, type Schema } from "../../api/client";
import { Checkbox, Field, Select } from "../../ui/Controls";
import { ActionDialog, type Closable } from "../../ui/Dialog";
import { Notice } from "../../ui/States";
import { useDraft } from "../../ui/useDraft";
import { encode, partitionOptions, type TopicPath } from "./kafka";
import { reloadMessages } from "./Messages";

const formats = {
  JSON(text: string): string {
    JSON.parse(text);
    return encode(text);
  },
  Text: encode,
  Base64: (text: string): string => btoa(atob(text)),
};

type Format = keyof typeof formats;

function valueOf(text: string, format: Format): string {
  try {
    return formats[format](text);
  } catch (cause) {
    const detail = cause instanceof SyntaxError ? ` (${cause.message})` : "";
    throw new Error(`The value is not ${format}${detail}. Correct it, or choose another format.`, { cause });
  }
}

function headerOf(line: string): Schema["MessageHeader"] {
  const at = line.indexOf("=");
  if (at < 1) throw new Error(`The header "${line}" does not have the form NAME=VALUE.`);
  return { key: line.slice(0, at), value: encode(line.slice(at + 1)) };
}

export function WriteMessage({
  path,
  partitions,
  onClose,
}: Closable & { path: TopicPath; partitions: Schema["Partition"][] }): ReactNode {
  const [value, setValue] = useDraft(`message.${path.connection}/${path.topic}`, "");
  const [format, setFormat] = useState<Format>("JSON");
  const [key, setKey] = useState("");
  const [headers, setHeaders] = useState("");
  const [partition, setPartition] = useState("");
  const [tombstone, setTombstone] = useState(false);
  const write = async (): Promise<string> => {
    const message = {
      partition: partition ? Number(partition) : undefined,
      key: key ? encode(key) : null,
      value: tombstone ? null : valueOf(value, format),
      headers: headers.split("\n").filter(Boolean).map(headerOf),
    };
    const at = await body(api.POST("/kafka/{connection}/topics/{topic}/write", { params: { path }, body: message }));
    reloadMessages();
    return `The message is at offset ${at.offset} of partition ${at.partition}.`;
  };
  return (
    <ActionDialog title={`Write to ${path.topic}`} confirm="Write" danger={tombstone} run={write} onClose={onClose}>
      <p>Every reader of the topic gets this message. It cannot be taken back.</p>
      <Field label="Key" required={tombstone}>
        <input required={tombstone} value={key} onChange={(event) => setKey(event.target.value)} />
      </Field>
      {tombstone ? (
        <Notice tone="warn">A compacted topic will delete all earlier messages with this key.</Notice>
      ) : (
        <Field label="Value">
          <textarea rows={6} spellCheck={false} value={value} onChange={(event) => setValue(event.target.value)} />
        </Field>
      )}
      <div className="row">
        <Select<Format>
          label="Format"
          value={format}
          options={Object.keys(formats).map((name) => [name as Format, name])}
          onChange={setFormat}
        />
        <Select
          label="Partition"
          value={partition}
          options={partitionOptions(partitions, "Automatic")}
          onChange={setPartition}
        />
        <Checkbox label="Tombstone" checked={tombstone} onChange={setTombstone} />
      </div>
      <Field label="Headers" help="One NAME=VALUE on each line.">
        <textarea rows={2} spellCheck={false} value={headers} onChange={(event) => setHeaders(event.target.value)} />
      </Field>
    </ActionDialog>
  );
}
