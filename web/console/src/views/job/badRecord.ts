export interface Position {
  source: string;
  split: string;
  offset: number;
}

// As dataflow.Skip.Command writes it. The parenthesis shows that a long reason was not cut within the offset.
const word = String.raw`([\w./:-]+|'[^']*'(?:\\''[^']*')*)`;
const skipCommand = new RegExp(
  String.raw`weir errors skip ${word} --source ${word} --split ${word} --offset (\d+)\)`,
  "g",
);

const unquote = (text: string): string => (text.startsWith("'") ? text.slice(1, -1).replaceAll(`'\\''`, "'") : text);

/** Returns the record that a job's failure offers to skip. If it names several, one is quoted from a row. */
export function badRecord(pipeline: string, reason: string): Position | undefined {
  const found = [...reason.matchAll(skipCommand)]
    .map((match) => match.map(unquote))
    .filter(([, job]) => job === pipeline);
  if (new Set(found.map(([all]) => all)).size !== 1) return undefined;
  const [, , source, split, offset] = found[0]!;
  return { source: source!, split: split!, offset: Number(offset) };
}
