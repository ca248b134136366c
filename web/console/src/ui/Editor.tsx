import { acceptCompletion, autocompletion, closeBrackets } from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { bracketMatching, HighlightStyle, syntaxHighlighting } from "@codemirror/language";
import { setDiagnostics } from "@codemirror/lint";
import { Compartment, EditorState, Transaction, type Extension } from "@codemirror/state";
import { EditorView, highlightActiveLine, keymap, lineNumbers, placeholder as placeholderText } from "@codemirror/view";
import { tags } from "@lezer/highlight";
import { useEffect, useRef, type ReactNode } from "react";
import type { Schema } from "../api/client";

interface Props {
  label: string;
  text: string;
  language: Extension;
  /** Without it, the text is read-only. */
  onChange?: (text: string) => void;
  onSelect?: (selected: string) => void;
  /** Is called for Ctrl-Enter. */
  onRun?: () => void;
  faults?: Schema["Fault"][];
  placeholder?: string;
  /** The line to mark and scroll to. */
  line?: number;
}

const colors = HighlightStyle.define([
  { tag: [tags.keyword, tags.definition(tags.propertyName)], color: "var(--accent)" },
  { tag: [tags.string, tags.special(tags.string)], color: "var(--ok)" },
  { tag: [tags.number, tags.bool, tags.null, tags.typeName], color: "var(--warn)" },
  { tag: tags.comment, color: "var(--muted)", fontStyle: "italic" },
]);

const nonce = document.querySelector<HTMLMetaElement>("meta[name=csp-nonce]")?.content ?? "";
const languageSlot = new Compartment();

export function Editor(props: Props): ReactNode {
  const { label, text, language, faults, placeholder = "", line } = props;
  const element = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView>(null);
  const latest = useRef(props);
  useEffect(() => {
    latest.current = props;
  });
  useEffect(() => {
    const run = (): boolean => {
      latest.current.onRun?.();
      return true;
    };
    const editor = new EditorView({
      parent: element.current!,
      doc: latest.current.text,
      extensions: [
        EditorView.cspNonce.of(nonce),
        EditorView.contentAttributes.of({ "aria-label": label, tabindex: "0" }),
        EditorState.readOnly.of(!latest.current.onChange),
        EditorView.lineWrapping,
        lineNumbers(),
        highlightActiveLine(),
        history(),
        bracketMatching(),
        closeBrackets(),
        autocompletion({ icons: false }),
        syntaxHighlighting(colors),
        placeholderText(placeholder),
        keymap.of([
          { key: "Mod-Enter", run },
          { key: "Tab", run: acceptCompletion },
          ...defaultKeymap,
          ...historyKeymap,
        ]),
        languageSlot.of(latest.current.language),
        EditorView.updateListener.of(({ docChanged, selectionSet, state, transactions }) => {
          if (docChanged && !transactions.some((t) => t.annotation(Transaction.remote)))
            latest.current.onChange?.(state.doc.toString());
          if (docChanged || selectionSet)
            latest.current.onSelect?.(state.sliceDoc(state.selection.main.from, state.selection.main.to));
        }),
      ],
    });
    view.current = editor;
    return () => editor.destroy();
  }, [label, placeholder]);
  useEffect(() => view.current?.dispatch({ effects: languageSlot.reconfigure(language) }), [language]);
  useEffect(() => {
    const { state } = view.current!;
    if (state.doc.toString() !== text)
      view.current!.dispatch({
        changes: { from: 0, to: state.doc.length, insert: text },
        annotations: Transaction.remote.of(true),
      });
  }, [text]);
  useEffect(() => {
    const { state } = view.current!;
    const marks = (faults ?? [])
      .filter((fault) => fault.line >= 1 && fault.line <= state.doc.lines)
      .map((fault) => {
        const { from, to } = state.doc.line(fault.line);
        const at = Math.min(to, from + Math.max(0, fault.column - 1));
        return { from: at, to: state.wordAt(at)?.to ?? to, severity: "error" as const, message: fault.message };
      });
    view.current!.dispatch(setDiagnostics(state, marks));
  }, [faults]);
  useEffect(() => {
    const { doc } = view.current!.state;
    if (line && line <= doc.lines)
      view.current!.dispatch({ selection: { anchor: doc.line(line).from }, scrollIntoView: true });
  }, [line]);
  return <div ref={element} className="editor" data-marked={line !== undefined} />;
}
