import { Upload } from "lucide-react";
import { lazy, type ReactNode } from "react";
import { needs } from "../../api/session";
import { ActionButton } from "../../ui/Dialog";

const Deploy = lazy(() => import("./Deploy"));

export function SubmitButton(): ReactNode {
  return (
    <ActionButton text="Submit a job" icon={Upload} role={needs.RunJob}>
      {(close) => <Deploy title="Submit a job" editable onClose={close} />}
    </ActionButton>
  );
}
