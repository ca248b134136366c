import { useQuery } from "@tanstack/react-query";
import { useState, type ReactNode } from "react";
import type { Schema } from "../../api/client";
import { onDemand } from "../../api/queries";
import { command } from "../../format";
import { go, jobHref } from "../../route";
import { Checkbox, Field } from "../../ui/Controls";
import { ActionDialog, type Closable } from "../../ui/Dialog";
import { Editor } from "../../ui/Editor";
import { Failure, Load, Notice } from "../../ui/States";
import { useSettled } from "../../ui/useSettled";
import { languageOf } from "./languages";
import { deploy, paramWords, parseParams, planOf, readText, type Choices, type Code } from "./plan";
import { PlanView } from "./PlanView";

interface Props extends Closable {
  title: string;
  source?: Schema["JobSource"];
  /** The user can choose a file, and edit the text. */
  editable?: boolean;
  /** The job that is to be upgraded. */
  job?: string;
  /** The project that owns it. */
  project?: string;
  warning?: ReactNode;
  onDone?: () => void;
}

/** Submits a job, or upgrades the running one of its name, after showing the plan. */
export default function Deploy({ title, source, editable, job, project, warning, onDone, onClose }: Props): ReactNode {
  const [code, setCode] = useState<Code | undefined>(source);
  const [unreadable, setUnreadable] = useState<Error>();
  const [paramText, setParamText] = useState("");
  const [parallelism, setParallelism] = useState("");
  const [dropState, setDropState] = useState(false);
  const params = parseParams(paramText);
  const choices: Choices = {
    params: params instanceof Error ? {} : params,
    parallelism: Number(parallelism) || undefined,
    name: job,
  };
  const file = code instanceof File ? code.name : (code?.file ?? "FILE");
  const input = JSON.stringify([code instanceof File ? [code.name, code.lastModified] : code, choices]);
  const settled = useSettled(input, 600) === input;
  const plan = useQuery({
    queryKey: ["plan", input],
    queryFn: () => planOf(code!, choices),
    enabled: code !== undefined && settled,
    ...onDemand,
  });
  const { compiled, upgrade = job !== undefined, name = job, preview } = plan.data ?? {};

  const choose = async (chosen?: File): Promise<void> => {
    setUnreadable(undefined);
    if (chosen) setCode(chosen.name.endsWith(".wj") ? chosen : { file: chosen.name, text: await readText(chosen) });
  };
  const flags = [choices.parallelism && "-p", choices.parallelism, dropState && "--allow-non-restored-state"].filter(
    (word): word is string | number => Boolean(word),
  );
  return (
    <ActionDialog
      title={title}
      command={command(...(upgrade ? ["upgrade", name] : ["run"]), file, ...flags, ...paramWords(choices.params))}
      confirm={upgrade ? "Upgrade" : "Run"}
      disabled={
        !plan.data ||
        params instanceof Error ||
        Boolean(compiled?.faults?.length) ||
        (Boolean(preview?.refused) && !dropState)
      }
      run={async () => {
        const id = await deploy(code!, choices, plan.data!, dropState);
        onDone?.();
        go(jobHref(name ?? id));
        return `${name ?? id} ${upgrade ? "is upgraded" : "is submitted"}.`;
      }}
      onClose={onClose}
    >
      {warning}
      {project && (
        <Notice tone="warn">
          This job belongs to the project {project}. The next weir apply replaces a change that is not in the project's
          files.
        </Notice>
      )}
      {editable && (
        <Field label="File" help="A flow (.yaml), an SQL job (.sql), or a pack of weir build (.wj).">
          <input
            type="file"
            accept=".yaml,.yml,.sql,.wj"
            onChange={(event) => void choose(event.target.files?.[0]).catch(setUnreadable)}
          />
        </Field>
      )}
      {unreadable && <Failure error={unreadable} />}
      {editable && code && !(code instanceof File) && (
        <Editor
          label="Text of the job"
          text={code.text}
          language={languageOf(code.file)}
          faults={compiled?.faults}
          onChange={(text) => setCode({ ...code, text })}
        />
      )}
      {code && <Load query={plan}>{(made) => <PlanView plan={made} />}</Load>}
      {(preview?.refused || dropState) && (
        <Checkbox label="Drop the state that this version cannot use" checked={dropState} onChange={setDropState} />
      )}
      <details>
        <summary>Parameters and parallelism</summary>
        <div className="stack">
          <Field label="Parameters" help="One NAME=VALUE on each line. A job keeps those that it was given before.">
            <textarea rows={2} value={paramText} onChange={(event) => setParamText(event.target.value)} />
          </Field>
          <Field label="Parallelism">
            <input type="number" min={1} value={parallelism} onChange={(event) => setParallelism(event.target.value)} />
          </Field>
        </div>
      </details>
      {params instanceof Error && <Failure error={params} />}
    </ActionDialog>
  );
}
