import { useEffect, useState } from "react";

const mostSteps = 200;

export interface Undo {
  /** Changes the text. Successive changes that are typed make one step. */
  set: (text: string, typed?: boolean) => void;
  undo?: () => void;
  redo?: () => void;
}

/** Adds undo and redo to a text, also for Ctrl-Z and Ctrl-Shift-Z outside of inputs. */
export function useUndo(text: string, setText: (text: string) => void): Undo {
  const [{ past, future, typing }, setSteps] = useState({
    past: [] as string[],
    future: [] as string[],
    typing: false,
  });
  const step = (to: string, steps: { past: string[]; future: string[] }, typed = false): void => {
    setSteps({ ...steps, typing: typed });
    setText(to);
  };
  const undo = past.length
    ? () => step(past.at(-1)!, { past: past.slice(0, -1), future: [text, ...future] })
    : undefined;
  const redo = future.length ? () => step(future[0]!, { past: [...past, text], future: future.slice(1) }) : undefined;
  useEffect(() => {
    const pressed = (event: KeyboardEvent): void => {
      const inInput = (event.target as Element).closest("input, textarea, [contenteditable], dialog");
      if (inInput || event.key.toLowerCase() !== "z" || !(event.ctrlKey || event.metaKey)) return;
      event.preventDefault();
      (event.shiftKey ? redo : undo)?.();
    };
    addEventListener("keydown", pressed);
    return () => removeEventListener("keydown", pressed);
  });
  const set = (to: string, typed = false): void => {
    if (to !== text) step(to, { past: typed && typing ? past : [...past, text].slice(-mostSteps), future: [] }, typed);
  };
  return { set, undo, redo };
}
