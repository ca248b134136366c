import { useMutation } from "@tanstack/react-query";
import { X, type LucideIcon } from "lucide-react";
import { Suspense, useLayoutEffect, useRef, useState, type ReactNode } from "react";
import { reloadAll } from "../api/events";
import { useCan, type Role } from "../api/session";
import { Button } from "./Controls";
import { Failure } from "./States";
import { CommandLine } from "./Text";
import { toast } from "./Toasts";

export interface Closable {
  onClose: () => void;
}

/** The browser's modal dialog, which keeps the focus inside and gives it back afterwards. */
export function Modal({
  label,
  className,
  onClose,
  children,
}: Closable & { label: string; className?: string; children: ReactNode }): ReactNode {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const element = dialog.current!;
    element.showModal();
    element.querySelector<HTMLElement>("input, select, textarea")?.focus();
    return () => element.close();
  }, []);
  return (
    <dialog
      ref={dialog}
      className={className}
      aria-label={label}
      onClose={onClose}
      onMouseDown={(event) => event.target === dialog.current && onClose()}
    >
      {children}
    </dialog>
  );
}

export function Dialog({ title, onClose, children }: Closable & { title: string; children: ReactNode }): ReactNode {
  return (
    <Modal label={title} onClose={onClose}>
      <div className="card-head">
        <h2 className="name" title={title}>
          {title}
        </h2>
        <Button icon={X} label="Close" kind="quiet" onClick={onClose} />
      </div>
      <div className="padded stack">{children}</div>
    </Modal>
  );
}

interface ActionProps extends Closable {
  title: string;
  /** The command that does the same, if there is one. */
  command?: string;
  confirm: string;
  danger?: boolean;
  disabled?: boolean;
  /** Carries the action out, and returns what to tell the user. */
  run: () => Promise<string>;
  /** What will happen, and the action's options. */
  children: ReactNode;
}

export function ActionDialog({
  title,
  command,
  confirm,
  danger,
  disabled,
  run,
  onClose,
  children,
}: ActionProps): ReactNode {
  const open = useRef(true);
  useLayoutEffect(() => () => void (open.current = false), []);
  const action = useMutation({
    mutationFn: run,
    onSuccess(outcome) {
      toast(outcome);
      if (open.current) onClose();
    },
    onError(error) {
      if (!open.current) toast(`${title} failed: ${error.message}`);
    },
    onSettled: reloadAll,
  });
  return (
    <Dialog title={title} onClose={onClose}>
      <form
        className="stack"
        onSubmit={(event) => {
          event.preventDefault();
          action.mutate();
        }}
      >
        {children}
        {command && (
          <div className="field">
            <small>The same on the command line</small>
            <CommandLine text={command} />
          </div>
        )}
        {action.error && <Failure error={action.error} />}
        <div className="row end">
          <Button onClick={onClose}>{action.isPending ? "Continue in the background" : "Back"}</Button>
          <Button type="submit" kind={danger ? "danger" : "primary"} disabled={disabled} busy={action.isPending}>
            {confirm}
          </Button>
        </div>
      </form>
    </Dialog>
  );
}

interface ActionButtonProps {
  text: string;
  role: Role;
  icon?: LucideIcon;
  kind?: "primary";
  /** The action does not apply now. Its dialog stays open, so that it can tell the outcome. */
  hidden?: boolean;
  children: (close: () => void) => ReactNode;
}

/** A button that opens a dialog. Users without the role do not see it. */
export function ActionButton({ text, role, icon, kind, hidden, children }: ActionButtonProps): ReactNode {
  const [open, setOpen] = useState(false);
  if (!useCan()(role)) return null;
  return (
    <>
      {!hidden && (
        <Button icon={icon} kind={kind} aria-haspopup="dialog" onClick={() => setOpen(true)}>
          {text}
        </Button>
      )}
      <Suspense>{open && children(() => setOpen(false))}</Suspense>
    </>
  );
}
