import { useMutation, useQuery } from "@tanstack/react-query";
import { useState, type ReactNode } from "react";
import { hasCode } from "./api/client";
import { logIn } from "./api/session";
import { beginSignOn, leaveFor } from "./api/signOn";
import logo from "./logo.svg";
import { Button, Field } from "./ui/Controls";
import { Notice } from "./ui/States";

export function Login({ expired, signOnError }: { expired: boolean; signOnError?: Error }): ReactNode {
  const [token, setToken] = useState("");
  const login = useMutation({ mutationFn: () => logIn(token.trim()) });
  const { data: signOn, error } = useQuery({ queryKey: ["sign-on"], queryFn: beginSignOn, gcTime: 0 });
  const problem = expired ? error : (signOnError ?? error);
  return (
    <main className="login">
      <form
        className="card padded stack"
        onSubmit={(event) => {
          event.preventDefault();
          login.mutate();
        }}
      >
        <img src={logo} alt="" width={40} height={40} />
        <h1>Log in to Weir</h1>
        {expired && <Notice tone="warn">Your session has ended. Log in again to continue.</Notice>}
        {problem && <Notice tone="bad">{problem.message}</Notice>}
        {signOn?.url && (
          <Button kind="primary" onClick={() => leaveFor(signOn)}>
            Log in with single sign-on
          </Button>
        )}
        <Field
          label="Access token"
          help={
            <>
              An admin of the cluster creates one with <code>weir token create</code>.
            </>
          }
        >
          <input
            type="password"
            autoComplete="current-password"
            autoFocus
            required
            value={token}
            onChange={(event) => setToken(event.target.value)}
          />
        </Field>
        {login.error && (
          <Notice tone="bad">
            {hasCode(login.error, "unauthenticated")
              ? "This token is wrong, has expired or was revoked."
              : login.error.message}
          </Notice>
        )}
        <Button type="submit" kind={signOn?.url ? undefined : "primary"} busy={login.isPending}>
          Log in
        </Button>
      </form>
    </main>
  );
}
