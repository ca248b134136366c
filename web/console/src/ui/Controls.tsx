import { LoaderCircle, type LucideIcon } from "lucide-react";
import { cloneElement, useId, type ComponentProps, type ReactElement, type ReactNode } from "react";
import { setQuery, useRoute } from "../route";

interface ButtonProps extends ComponentProps<"button"> {
  kind?: "primary" | "danger" | "quiet";
  icon?: LucideIcon;
  /** The name of a button that shows only its icon. */
  label?: string;
  busy?: boolean;
}

export function Button({ kind, icon: Icon, label, busy, disabled, children, ...rest }: ButtonProps): ReactNode {
  return (
    <button
      type="button"
      className={`button ${kind ?? ""} ${label ? "icon-only" : ""}`}
      aria-label={label}
      title={label}
      disabled={disabled || busy}
      {...rest}
    >
      {busy ? <LoaderCircle className="spin" aria-hidden /> : Icon && <Icon aria-hidden />}
      {children}
    </button>
  );
}

interface FieldProps {
  label: string;
  help?: ReactNode;
  required?: boolean;
  children: ReactElement<{ id?: string; "aria-describedby"?: string }>;
}

export function Field({ label, help, required, children }: FieldProps): ReactNode {
  const id = useId();
  return (
    <div className="field">
      <div>
        <label htmlFor={id}>{label}</label> {required && <small>required</small>}
      </div>
      {cloneElement(children, { id, "aria-describedby": help ? `${id}-help` : undefined })}
      {help && <small id={`${id}-help`}>{help}</small>}
    </div>
  );
}

export function Checkbox({
  label,
  checked,
  onChange,
}: {
  label: string;
  checked: boolean;
  onChange: (checked: boolean) => void;
}): ReactNode {
  return (
    <label className="checkbox">
      <input type="checkbox" checked={checked} onChange={(event) => onChange(event.target.checked)} /> {label}
    </label>
  );
}

interface ChoiceProps<T> {
  label: string;
  value: T;
  options: [value: T, label: string][];
  onChange: (value: T) => void;
}

/** A choice between a few values, which are all visible. */
export function Segments<T extends string | number>({ label, value, options, onChange }: ChoiceProps<T>): ReactNode {
  return (
    <div className="segments" role="group" aria-label={label}>
      {options.map(([option, text]) => (
        <button key={option} type="button" aria-pressed={option === value} onClick={() => onChange(option)}>
          {text}
        </button>
      ))}
    </div>
  );
}

/** A choice in a toolbar, with its label in front. */
export function Select<T extends string>({ label, value, options, onChange }: ChoiceProps<T>): ReactNode {
  const id = useId();
  return (
    <span className="inline-field">
      <label htmlFor={id}>{label}</label>
      <select id={id} value={value} onChange={(event) => onChange(event.target.value as T)}>
        {options.map(([option, text]) => (
          <option key={option} value={option}>
            {text}
          </option>
        ))}
      </select>
    </span>
  );
}

export const useFilter = (): string => useRoute().query.get("filter") ?? "";

/** The input for the parameter filter of the URL. */
export function Filter({ label }: { label: string }): ReactNode {
  const filter = useFilter();
  return (
    <input
      className="filter"
      type="search"
      aria-label={label}
      placeholder={label}
      value={filter}
      onChange={(event) => setQuery({ filter: event.target.value })}
    />
  );
}
