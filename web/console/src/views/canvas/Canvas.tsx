import {
  Download,
  PanelBottom,
  PanelLeft,
  PanelRight,
  Play,
  Redo2,
  Save as SaveIcon,
  Settings2,
  Undo2,
} from "lucide-react";
import { useMemo, useState, type ReactNode } from "react";
import type { Schema } from "../../api/client";
import { useLineage } from "../../api/queries";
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
import { Board } from "./Board";
import { edit } from "./document";
import {
  errorsOf,
  lastSlot,
  linksOf,
  listOf,
  partWith,
  read,
  slotAt,
  titleOf,
  type Link,
  type Part,
  type Role,
  type Slot,
} from "./flow";
import type { Change } from "./Inputs";
import { FlowForm, PartForm } from "./Inspector";
import { Form } from "./OptionField";
import { Palette } from "./Palette";
import { Preview, stageOf, usePreview, usePreviewOf } from "./Preview";
import { Save } from "./Save";
import { useUndo } from "./useUndo";
import { addEnd, addStep, connect, expand, remove } from "./wiring";

interface Props {
  /** Names the draft, which lasts until it is saved or discarded. */
  draft: string;
  /** The text as it was opened. Only a file of the project has a path and a digest. */
  opened: Partial<Schema["WorkspaceFile"]> & { text: string; params?: Record<string, string> };
  components: Schema["FlowComponents"];
  /** The project of weir dev, if the flow is saved there. */
  project?: string;
}

const panes = [
  ["palette", PanelLeft],
  ["preview", PanelBottom],
  ["form", PanelRight],
] as const;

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
  const hidden = query.get("hide")?.split(",") ?? [];
  const show = (pane: string, shown: boolean): void =>
    setQuery({ hide: (shown ? hidden.filter((other) => other !== pane) : [...hidden, pane]).join() });

  const links = useMemo(() => linksOf(flow), [flow]);
  const [marked, mark] = useState<Link>();
  const target = links.find((link) => link === marked); // any edit ends the insertion
  const selected = flow.parts.find(({ id }) => id === selectedId);
  const componentOf = ({ role, kind }: Pick<Part, "role" | "kind">): Schema["FlowComponent"] | undefined =>
    components[`${role}s`].find((c) => c.name === kind);
  const component = selected && componentOf(selected);
  const change: Change = (how) => {
    try {
      let id: string | undefined;
      set(edit(text, (doc) => (id = how(doc) || undefined)));
      if (id) select(id);
    } catch (error) {
      toast(`This change was not made. ${(error as Error).message}`);
    }
  };
  const changePart: Change = (how) =>
    change((doc) => {
      if (selected && component) expand(doc, selected, component);
      how(doc);
    });
  const addPart = (role: Role, kind: string, slot?: Slot): void => {
    const added = componentOf({ role, kind })!;
    const near = slotAt(flow, selected);
    const at = slot ?? target?.slot ?? (near.sink && added.shared_only ? lastSlot(flow) : near);
    change((doc) => (role === "step" ? addStep(doc, flow, added, at) : addEnd(doc, flow, role, added)));
  };
  const removePart = (part: Part): void => {
    change((doc) => remove(doc, flow, part));
    select(undefined);
  };
  const open = (part?: Part): void => {
    select(part?.id);
    mark(undefined);
    show("form", true);
  };

  const upstream = links.find(({ to }) => to === selected)?.from ?? selected;
  const input = stageOf(usePreviewOf(upstream, preview, source, settled).data, upstream);
  const columns = rowsOfObjects(input?.rows ?? []).columns.map((column) => column.name);
  const previewed =
    selected ?? flow.parts.findLast((part) => !part.standby && stageOf(preview.data, part)) ?? flow.parts[0];
  const output = usePreviewOf(previewed, preview, source, settled);
  const complete = listOf(flow, "sink").length > 0;
  const namedFaults = faults?.flatMap((fault) => {
    const part = partWith(flow, fault);
    const place = part && !fault.message.startsWith(`${titleOf(part)} `) ? `${titleOf(part)}: ` : "";
    return part || complete ? { ...fault, line: 0, message: place + fault.message } : [];
  });

  const rejected = preview.data?.stages.flatMap((stage) => stage.rejected ?? [])[0];
  const warning = rejected && errorsOf(flow.top).policy === "fail" && (
    <Notice tone="bad">
      The preview has a record that would fail the job: {rejected.reason}. To drop or keep such records, change Bad
      records in the settings of the flow.
    </Notice>
  );

  const saved = (savedAs: string): void => {
    discard();
    go(jobHref(savedAs, { starting: project }));
  };

  const actions = (
    <>
      {!asText &&
        panes.map(([pane, icon]) => (
          <Button
            key={pane}
            icon={icon}
            kind="quiet"
            label={`${hidden.includes(pane) ? "Show" : "Hide"} the ${pane}`}
            onClick={() => show(pane, hidden.includes(pane))}
          />
        ))}
      {!asText && <Button icon={Settings2} label="Settings of the flow" onClick={() => open()} />}
      <Button icon={Download} label="Download the YAML file" onClick={() => download(source)} />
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
  const job = useLineage().data?.jobs.find((other) => other.name === name);
  const status =
    text === opened.text ? (
      job && <a href={jobHref(name)}>Job: {job.phase}</a>
    ) : (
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
          {previewed && <Preview query={output} part={previewed} />}
        </>
      ) : (
        <div className="studio">
          {(target || !hidden.includes("palette")) && (
            <Palette
              components={components}
              hasSource={listOf(flow, "source").length > 0}
              target={target}
              onAdd={addPart}
              onCancel={() => mark(undefined)}
            />
          )}
          <Board
            flow={flow}
            links={links}
            selected={selected}
            target={target}
            statusOf={(part) => ({
              fault: faults?.find((fault) => partWith(flow, fault) === part)?.message,
              stage:
                part.standby === "failover" ? undefined : stageOf((part === previewed ? output : preview).data, part),
            })}
            onSelect={open}
            onTarget={mark}
            onAdd={addPart}
            onRemove={removePart}
            onConnect={(from, to) => change((doc) => connect(doc, flow, from, to, componentOf))}
          />
          <div className="inspector" key={selectedId} hidden={hidden.includes("form")}>
            <Form value={{ text, change: changePart, columns }}>
              {selected ? (
                <PartForm
                  flow={flow}
                  part={selected}
                  component={component}
                  detected={stageOf(preview.data, selected)?.fields}
                  connectors={components.sinks}
                  rewire={change}
                  onRemove={() => removePart(selected)}
                />
              ) : (
                <FlowForm flow={flow} />
              )}
            </Form>
          </div>
          <div
            className="results"
            role="group"
            aria-label="Results"
            tabIndex={0}
            hidden={hidden.includes("preview") || !previewed}
          >
            {warning}
            <Faults faults={namedFaults} />
            {previewed && <Preview query={output} part={previewed} />}
          </div>
        </div>
      )}
    </Page>
  );
}
