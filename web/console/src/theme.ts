import { useSyncExternalStore } from "react";

export type Theme = "light" | "dark";

const systemIsDark = matchMedia("(prefers-color-scheme: dark)");
const listeners = new Set<() => void>();
const ofSystem = (): Theme => (systemIsDark.matches ? "dark" : "light");

function current(): Theme {
  const chosen = localStorage.getItem("weir.theme");
  return chosen === "light" || chosen === "dark" ? chosen : ofSystem();
}

function apply(): void {
  document.documentElement.dataset.theme = current();
  listeners.forEach((changed) => changed());
}

apply();
systemIsDark.addEventListener("change", apply);
addEventListener("storage", apply); // another tab has chosen a theme

function subscribe(changed: () => void): () => void {
  listeners.add(changed);
  return () => listeners.delete(changed);
}

export const useTheme = (): Theme => useSyncExternalStore(subscribe, current);

/** Chooses a theme. Choosing that of the system means following the system again. */
export function setTheme(theme: Theme): void {
  if (theme === ofSystem()) localStorage.removeItem("weir.theme");
  else localStorage.setItem("weir.theme", theme);
  apply();
}
