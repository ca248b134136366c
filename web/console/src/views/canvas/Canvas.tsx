import { Download, Play, Redo2, Save as SaveIcon, Settings2, Undo2 } from "lucide-react";
import { useMemo, useState, type ReactNode } from "react";
import type { Schema } from "../../api/client";
import { needs } from "../../api/session";
import { go, jobHref, setQuery, useRoute } from "../../route";
import { Button, Segments } from "../../ui/Controls";
import { ActionButton } from "../../ui/Dialog";
import { Editor } from "../../ui/Editor";
import { Card, Page } from "../../ui/Page";
import { Notice } from "../../ui/States";
import { toast } from "../../ui/Toasts";
import { useDraft } from "../../ui/useDraft";
import { useSettled } from "../../ui/useSettled";
import { rowsOfObjects } from "../../ui/values";
import Deploy from "../deploy/Deploy";
import { languageOf } from "../deploy/languages";
import { Faults } from "../deploy/PlanView";
import { Board, componentsOf, Palette } from "./Board";
import { add, edit, expand, idOf, move, read, remove, type Part, type Role } from "./document";
import type { Change } from "./Inputs";
import { FlowForm, PartForm } from "./Inspector";
import { Form } from "./OptionField";
import { Preview, stageOf, usePreview } from "./Preview";
import { Save } from "./Save";
import { useUndo } from "./useUndo";

interface Props {
  /** Names the draft, which lasts until it is saved or discarded. */
  draft: string;
  /** The text as it was opened. Only a file of the project has a path and a digest. */
  opened: Partial<Schema["WorkspaceFile"]> & { text: string; params?: Record<string, string> };
  components: Schema["FlowComponents"];
  /** The project of weir dev, if the flow is saved there. */
  project?: string;
}

function download({ file, text }: Schema["JobSource"]): void {
  const link = Object.assign(document.createElement("a"), {
    href: URL.createObjectURL(new Blob([text], { type: "application/yaml" })),
    download: file.split("/").at(-1),
  });
  link.click();
  URL.revokeObjectURL(link.href);
}

export function Canvas({ draft, opened, components, project }: Props): ReactNode {
  const { query } = useRoute();
  const [text, setText, discard] = useDraft(draft, opened.text);
  const { set, undo, redo } = useUndo(text, setText);
  const [selectedId, select] = useState<string>();
  const flow = useMemo(() => read(text), [text]);
  const flowName = flow.top.get("flow");
  const name = typeof flowName === "string" ? flowName : "flow";
  const source = { file: opened.path ?? `${project ? "flows/" : ""}${name}.yaml`, text, params: opened.params };
  const asText = query.has("yaml") || flow.unreadable !== undefined;
  const settled = useSettled(text, asText ? 700 : 100) === text;
  const preview = usePreview(source, settled && flow.parts.length > 0);
  const faults = preview.data?.text === text ? preview.data.faults : undefined;
  const faultsOf = (part: Part): Schema["Fault"][] =>
    faults?.filter(({ line }) => line >= part.firstLine && line <= part.lastLine) ?? [];

  const selected = flow.parts.find((part) => idOf(part) === selectedId);
  const steps = flow.parts.filter(({ role }) => role === "step");
  const componentOf = (role: Role, kind: string): Schema["FlowComponent"] | undefined =>
    componentsOf(components, role).find((c) => c.name === kind);
  const component = selected && componentOf(selected.role, selected.kind);
  const change: Change = (how) => {
    try {
      set(edit(text, how));
    } catch (error) {
      toast(`This change was not made. ${(error as Error).message}`);
    }
  };
  const changePart: Change = (how) =>
    change((doc) => {
      if (selected && component) expand(doc, selected, component);
      how(doc);
    });
  const addPart = (role: Role, kind: string, at?: number): void =>
    change((doc) => select(idOf({ role, index: add(doc, flow, role, componentOf(role, kind)!, at) })));
  const moveStep = ({ index: from }: Part, index: number): void => {
    change((doc) => move(doc, from, index));
    select(idOf({ role: "step", index }));
  };
  const connect = (from: Part, to: Part): void => {
    if (to.role === "step") moveStep(to, from.role === "source" ? 0 : from.index + (from.index < to.index ? 1 : 0));
    else if (from.role === "step") moveStep(from, steps.length - 1);
    else if (steps.length > 0)
      toast("All rows of a flow pass its steps. Remove the steps to connect a source to a sink.");
  };
  const upstream =
    selected?.role === "source"
      ? selected
      : ((selected?.role === "sink" ? steps.at(-1) : steps[(selected?.index ?? 0) - 1]) ?? flow.parts[0]);
  const columns = rowsOfObjects(stageOf(preview.data, upstream)?.rows ?? []).columns.map((column) => column.name);
  const previewed = selected ?? flow.parts.findLast((part) => stageOf(preview.data, part)) ?? flow.parts[0];
  const complete = flow.parts.some(({ role }) => role === "sink");

  const rejected = preview.data?.stages.flatMap((stage) => stage.rejected ?? [])[0];
  const warning = rejected && (flow.top.get("errors") ?? "fail") === "fail" && (
    <Notice tone="bad">
      The preview has a record that would fail the job: {rejected.reason}. To drop or keep such records, change Bad
      records in the settings of the flow.
    </Notice>
  );

  const saved = (job: string): void => {
    discard();
    go(jobHref(job, { starting: project }));
  };

  const actions = (
    <>
      <Button icon={Undo2} label="Undo" disabled={!undo} onClick={undo} />
      <Button icon={Redo2} label="Redo" disabled={!redo} onClick={redo} />
      <Segments
        label="View"
        value={asText ? "yaml" : "canvas"}
        options={[
          ["canvas", "Canvas"],
          ["yaml", "YAML"],
        ]}
        onChange={(view) => setQuery({ yaml: view === "yaml" ? "on" : "" })}
      />
      <Button icon={Settings2} label="Settings of the flow" onClick={() => select(undefined)} />
      <Button icon={Download} label="Download the YAML file" onClick={() => download(source)} />
      <ActionButton
        text="Run"
        icon={Play}
        kind={project ? undefined : "primary"}
        role={needs.RunJob}
        hidden={opened.path !== undefined}
      >
        {(close) => (
          <Deploy
            title={`Run ${name}`}
            source={source}
            warning={warning}
            onDone={project ? undefined : discard}
            onClose={close}
          />
        )}
      </ActionButton>
      <ActionButton text="Save" icon={SaveIcon} kind="primary" role={needs.SaveWorkspaceFile} hidden={!project}>
        {(close) => (
          <Save
            project={project!}
            source={source}
            digest={opened.digest}
            warning={warning}
            onSaved={saved}
            onClose={close}
          />
        )}
      </ActionButton>
    </>
  );
  const status = text !== opened.text && (
    <button type="button" className="link" onClick={() => set(opened.text)}>
      Discard changes
    </button>
  );
  return (
    <Page title={name} parent={["Flows", "#flows"]} status={status} actions={actions}>
      {flow.unreadable && <Notice tone="bad">The canvas cannot show this text. {flow.unreadable}</Notice>}
      {asText ? (
        <>
          <Card title={source.file}>
            <Editor
              label="YAML of the flow"
              text={text}
              language={languageOf(source.file)}
              faults={faults}
              onChange={(typed) => set(typed, true)}
            />
          </Card>
          <Faults faults={faults} />
          {previewed && <Preview query={preview} part={previewed} />}
        </>
      ) : (
        <div className="studio">
          <Palette components={components} onAdd={addPart} />
          <Board
            parts={flow.parts}
            selected={selected}
            statusOf={(part) => ({
              faulty: faultsOf(part).length > 0,
              rows: stageOf(preview.data, part)?.rows.length,
              rejected: stageOf(preview.data, part)?.rejected?.length,
            })}
            onSelect={(part) => select(idOf(part))}
            onAdd={addPart}
            onConnect={connect}
          />
          <div className="inspector" key={selectedId}>
            <Form value={{ text, change: changePart, columns }}>
              {selected ? (
                <PartForm
                  part={selected}
                  component={component}
                  detected={stageOf(preview.data, selected)?.fields}
                  onEarlier={selected.index > 0 ? () => moveStep(selected, selected.index - 1) : undefined}
                  onLater={selected.index < steps.length - 1 ? () => moveStep(selected, selected.index + 1) : undefined}
                  onRemove={() => {
                    change((doc) => remove(doc, selected));
                    select(undefined);
                  }}
                />
              ) : (
                <FlowForm flow={flow} />
              )}
            </Form>
          </div>
          <div className="results stack">
            {warning}
            <Faults
              faults={(complete ? faults : flow.parts.flatMap(faultsOf))?.map((fault) => ({ ...fault, line: 0 }))}
            />
            {previewed && <Preview query={preview} part={previewed} />}
          </div>
        </div>
      )}
    </Page>
  );
}
