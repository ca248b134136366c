import { createContext, useContext, type ReactNode } from "react";
import type { Schema } from "../../api/client";
import { useTables, useTopics } from "../../api/queries";
import { sentence } from "../../format";
import { Field } from "../../ui/Controls";
import { Doc } from "../../ui/Text";
import { parseSnippet, put, scalar, sequence, snippetAt, type Path, type Value } from "./document";
import { Draft, Entries, type Change } from "./Inputs";

type Option = Schema["Option"];

/** What all fields of one form share. columns are those of the rows that reach the part. */
export const Form = createContext<{ text: string; change: Change; columns: string[] }>({
  text: "",
  change: () => {},
  columns: [],
});

const mappings = ["map", "column map", "fields", "selection"];
const lists = ["list", "columns", "command"];

const isText = (value: Value): value is string | null => value === null || typeof value === "string";
const split = (text: string, at: string): string[] =>
  text
    .split(at)
    .map((item) => item.trim())
    .filter(Boolean);

interface Props {
  option: Option;
  path: Path;
  value: Value;
  /** The value is all that a step has, so it stays when it is empty. */
  own?: boolean;
}

function useSuggestions({ type, dataset, name }: Option): string[] | undefined {
  const { columns } = useContext(Form);
  const [topics, tables] = [useTopics().data?.topics, useTables().data];
  if (dataset === "topic") return topics?.map(({ topic }) => topic);
  if (dataset === "lake table") return tables?.map(({ database, table }) => `${database}.${table}`);
  return type.startsWith("column") || type === "selection" || name === "by" ? columns : undefined;
}

/** The input for one option, chosen by its type. A value of another shape is edited as YAML. */
export function OptionField({ option, path, value, own }: Props): ReactNode {
  const { text, change } = useContext(Form);
  const suggestions = useSuggestions(option);
  const { name, type, required, secret } = option;
  const help = option.doc && (
    <Doc
      text={sentence(option.doc).replace(/\.?$/, ".") + (secret ? " Refer to a secret, as in `${secret:NAME}`." : "")}
    />
  );
  const field = { label: name, help, required: required && !option.unless };
  const set = (typed: string): void => change((doc) => put(doc, path, typed || own ? scalar(typed) : undefined));
  const entries = value ?? new Map<string, Value>();

  if (
    entries instanceof Map &&
    (type === "block" ? option.options : mappings.includes(type) && [...entries.values()].every(isText))
  ) {
    const typed = option.choices !== undefined;
    return (
      <fieldset>
        <legend>{name}</legend>
        {option.options ? (
          <Options options={option.options} path={path} values={entries} />
        ) : (
          <Entries
            label={name}
            path={path}
            entries={entries}
            valueName={typed ? "type" : ["select", "set"].includes(name) ? "expression" : "value"}
            suggestions={option.choices ?? suggestions}
            change={change}
          />
        )}
        {help && <small>{help}</small>}
      </fieldset>
    );
  }
  const choices = type === "boolean" ? ["true", "false"] : option.choices;
  if (choices && isText(value) && (value === null || choices.includes(value))) {
    return (
      <Field {...field}>
        <select value={value ?? ""} onChange={(event) => set(event.target.value)}>
          <option value="">{option.default ? `default (${option.default})` : "default"}</option>
          {choices.map((choice) => (
            <option key={choice}>{choice}</option>
          ))}
        </select>
      </Field>
    );
  }
  const items = Array.isArray(value) ? value : value ? [value] : [];
  const separator = type === "command" ? "\n" : ", ";
  if (
    (lists.includes(type) || Array.isArray(value)) &&
    items.every((item) => typeof item === "string" && !item.includes(separator[0]!))
  ) {
    const setItems = (all: string[]): void =>
      change((doc) =>
        put(
          doc,
          path,
          all.length === 1 && type !== "command" && type !== "selection"
            ? scalar(all[0]!)
            : all.length || own
              ? sequence(all)
              : undefined,
        ),
      );
    return (
      <Field
        {...field}
        help={
          <>
            {help} {type === "command" ? "One word on each line." : "Separate several with commas."}
          </>
        }
      >
        <Draft
          value={(items as string[]).join(separator)}
          lines={type === "command" ? 3 : undefined}
          placeholder={option.default}
          suggestions={suggestions}
          onCommit={(typed) => setItems(split(typed, separator[0]!))}
        />
      </Field>
    );
  }
  if (isText(value) && type !== "block") {
    return (
      <Field {...field}>
        <Draft
          value={value ?? ""}
          lines={name === "query" ? 5 : undefined}
          placeholder={option.default}
          suggestions={suggestions}
          onCommit={set}
        />
      </Field>
    );
  }
  return (
    <Field {...field} help={<>{help} Write it as YAML.</>}>
      <Draft
        lines={4}
        value={snippetAt(text, path)}
        onCommit={(typed) => change((doc) => put(doc, path, parseSnippet(typed)))}
      />
    </Field>
  );
}

/** The options of a block. Those that few flows need are folded away, unless they are set. */
export function Options({
  options,
  path,
  values,
}: {
  options: Option[];
  path: Path;
  values: Map<string, Value>;
}): ReactNode {
  const usual = (option: Option, i: number): boolean =>
    option.required === true ||
    i === 0 ||
    options.length <= 5 ||
    ["fields", "key", "time"].includes(option.name) ||
    values.has(option.name);
  const unknown = [...values.keys()].filter((name) => !options.some((option) => option.name === name));
  const all = [
    ...options,
    ...unknown.map((name) => ({ name, type: "text", doc: "This is not a known option. Empty it to remove it." })),
  ];
  const fieldsOf = (some: Option[]): ReactNode =>
    some.map((option) => (
      <OptionField
        key={option.name}
        option={option}
        path={[...path, option.name]}
        value={values.get(option.name) ?? null}
      />
    ));
  const others = all.filter((option, i) => !usual(option, i));
  return (
    <>
      {fieldsOf(all.filter(usual))}
      {others.length > 0 && (
        <details>
          <summary>{others.length} more options</summary>
          <div className="stack">{fieldsOf(others)}</div>
        </details>
      )}
    </>
  );
}
