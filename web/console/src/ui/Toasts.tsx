import { X } from "lucide-react";
import { useEffect, useState, type ReactNode } from "react";
import { Button } from "./Controls";

let show: (text: string) => void = () => {};

/** Says that an action is done. */
export const toast = (text: string): void => show(text);

export function Toasts(): ReactNode {
  const [current, setCurrent] = useState<{ text: string }>();
  useEffect(() => {
    show = (text) => setCurrent({ text });
    const timer = current && setTimeout(() => setCurrent(undefined), 8000);
    return () => clearTimeout(timer);
  }, [current]);
  return (
    <div role="status">
      {current && (
        <div className="toast">
          <span>{current.text}</span>
          <Button icon={X} label="Dismiss" kind="quiet" onClick={() => setCurrent(undefined)} />
        </div>
      )}
    </div>
  );
}
