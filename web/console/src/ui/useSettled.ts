import { useEffect, useState } from "react";

/** Returns a text once it has not changed for some time, so that typing does not send a request for each key. */
export function useSettled(text: string, milliseconds = 350): string {
  const [settled, setSettled] = useState(text);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(text), milliseconds);
    return () => clearTimeout(timer);
  }, [text, milliseconds]);
  return settled;
}
