import { createContext, useContext } from "react";
import { api, authentication, type Schema } from "./client";
import { queries } from "./queries";

/** The lowest role that may call each operation. */
export * as needs from "./generated/roles";

const ranks = ["viewer", "analyst", "operator", "submitter", "admin"] as const;

export type Role = (typeof ranks)[number];

export const MeContext = createContext<Schema["Me"]>({ role: "viewer" });

/** Returns a function that says whether the user has a role, such as needs.RescaleJob. */
export function useCan(): (role: Role) => boolean {
  const rank = ranks.indexOf(useContext(MeContext).role as Role);
  return (role) => rank >= ranks.indexOf(role);
}

/** Exchanges a token for a session cookie, so that the page need not keep the token. */
export async function logIn(token: string): Promise<void> {
  if (!/^[ -~]+$/.test(token)) throw new Error("This is not a token. It has characters that no token has.");
  await api.POST("/session", { headers: { Authorization: `Bearer ${token}` } });
  await queries.resetQueries();
}

export async function logOut(): Promise<void> {
  await api.DELETE("/session");
  sessionStorage.clear();
  location.reload();
}

authentication.addEventListener(
  "unauthenticated",
  () => void queries.invalidateQueries({ queryKey: ["me"] }, { cancelRefetch: false }),
);
