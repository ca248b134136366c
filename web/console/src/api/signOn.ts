// Single sign-on. The OpenID provider sends the browser back to this page, with its answer in the query.
import { api, body, type Schema } from "./client";

const pendingKey = "sign-on";

/** Returns a new login, which has no URL if the cluster has no single sign-on. */
export const beginSignOn = (): Promise<Schema["SignOn"]> => body(api.POST("/sign-on", { body: {} }));

/** Goes to the provider. Only this tab can finish the login. */
export function leaveFor({ url = "", state, verifier }: Schema["SignOn"]): void {
  sessionStorage.setItem(pendingKey, JSON.stringify({ state, verifier, view: location.hash }));
  location.assign(url);
}

/** Finishes the login that the provider has answered, if any. It returns false if the browser leaves this page. */
export async function finishSignOn(): Promise<boolean> {
  const answer = new URLSearchParams(location.search);
  const state = answer.get("state");
  if (!state || !(answer.has("code") || answer.has("error"))) return true;
  const port = /^(\d{1,5})\./.exec(state)?.[1];
  if (port) {
    location.replace(`http://127.0.0.1:${port}/${location.search}`); // weir login waits there
    return false;
  }
  const pending = JSON.parse(sessionStorage.getItem(pendingKey) ?? "{}") as Record<string, string>;
  sessionStorage.removeItem(pendingKey);
  history.replaceState(null, "", location.pathname + (pending.view ?? ""));
  if (state !== pending.state || !pending.verifier) throw new Error("This login did not begin in this tab. Try again.");
  const code = answer.get("code");
  if (!code) throw new Error(`The login was refused: ${answer.get("error_description") ?? answer.get("error") ?? ""}`);
  await api.POST("/sign-on/finish", { body: { code, verifier: pending.verifier, cookie: true } });
  return true;
}
