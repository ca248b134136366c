import { useCallback, useState } from "react";

const keyOf = (name: string): string => `weir.draft.${name}`;

/** Keeps a text until the browser's tab is closed or the user logs out. It fails if the storage is full. */
export const storeDraft = (name: string, text: string): void => sessionStorage.setItem(keyOf(name), text);

export const storedDraft = (name: string): string | null => sessionStorage.getItem(keyOf(name));

/** Is useState for a text that should survive a reload of the page. discard forgets the stored copy. */
export function useDraft(
  name: string,
  initial: string,
): [text: string, set: (text: string) => void, discard: () => void] {
  const [text, setText] = useState(() => storedDraft(name) ?? initial);
  const discard = useCallback(() => sessionStorage.removeItem(keyOf(name)), [name]);
  const set = useCallback(
    (next: string) => {
      setText(next);
      try {
        storeDraft(name, next);
      } catch {
        discard(); // an older copy would come back in place of this text
      }
    },
    [name, discard],
  );
  return [text, set, discard];
}
