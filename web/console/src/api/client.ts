// The client of the REST API. Its types are generated from the OpenAPI description.
import { LosslessNumber, parse } from "lossless-json";
import createClient from "openapi-fetch";
import type { components, paths } from "./generated/schema";

export type Schema = components["schemas"];

export class ApiError extends Error {
  constructor(
    message: string,
    readonly code: string,
    readonly position?: Schema["ErrorBody"]["position"],
  ) {
    super(message);
  }
}

export const hasCode = (error: unknown, ...codes: string[]): boolean =>
  error instanceof ApiError && codes.includes(error.code);

/** Sends the event "unauthenticated" whenever the server wants a login. */
export const authentication = new EventTarget();

async function errorOf(response: Response): Promise<ApiError> {
  const body = (await response.json().catch(() => undefined)) as Schema["ErrorBody"] | undefined;
  if (body?.errors) return new ApiError(body.errors.join("\n"), body.code, body.position);
  return new ApiError(`The server responded with status ${response.status}.`, "unavailable");
}

export const api = createClient<paths>({ baseUrl: new URL(".", location.href).href });

api.use({
  async onResponse({ response, schemaPath }) {
    if (response.ok) return undefined;
    if (response.status === 401 && schemaPath !== "/me" && schemaPath !== "/session") {
      authentication.dispatchEvent(new Event("unauthenticated"));
    }
    throw await errorOf(response);
  },
  onError({ error, request }) {
    if (request.signal.aborted) return error as Error;
    const outcome = request.method === "GET" ? "" : " The request may or may not have been carried out.";
    return new ApiError(`The job manager does not respond.${outcome}`, "no_response");
  },
});

/** Returns the body of a response. A failed request has thrown an ApiError. */
export async function body<T>(request: Promise<{ data?: T }>): Promise<T> {
  return (await request).data as T;
}

/** Parses JSON, and keeps the digits of numbers that a double would change, such as 4.00 or a 64-bit id. */
export function parseExactly(text: string): unknown {
  return parse(text, null, {
    parseNumber: (digits) => (String(Number(digits)) === digits ? Number(digits) : new LosslessNumber(digits)),
    onDuplicateKey: ({ newValue }) => newValue,
  });
}

/** Is body for a response with users' rows. The request must have parseAs: "text". */
export async function exactBody<T>(request: Promise<{ data?: string }>): Promise<T> {
  return parseExactly(await body(request)) as T;
}

/** Returns the options of a request about one job. */
export const ofJob = (id: string): { params: { path: { id: string } } } => ({ params: { path: { id } } });
