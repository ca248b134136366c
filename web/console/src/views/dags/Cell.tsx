import { Check, ChevronsRight, CornerDownRight, Play, RotateCw, X, type LucideIcon } from "lucide-react";
import type { ReactNode } from "react";
import { toneOfTask } from "../../ui/Badge";

const icons: Record<string, LucideIcon> = {
  success: Check,
  failed: X,
  running: Play,
  retrying: RotateCw,
  upstream_failed: CornerDownRight,
  skipped: ChevronsRight,
};

/** The state of a run or a task, as a small square. It has a symbol too, for those who cannot tell the colors apart. */
export function Cell({
  name,
  phase,
  to,
  current,
}: {
  name: string;
  phase: string;
  to: string;
  current?: boolean;
}): ReactNode {
  const Icon = icons[phase];
  const label = `${name}: ${phase.replaceAll("_", " ")}`;
  return (
    <a className={`cell ${toneOfTask(phase)}`} href={to} title={label} aria-label={label} aria-current={current}>
      {Icon && <Icon aria-hidden />}
    </a>
  );
}
