// Generates the client's types, and the role of each operation, from the OpenAPI description on standard input.
import { mkdirSync, writeFileSync } from "node:fs";
import { stdin } from "node:process";
import { json } from "node:stream/consumers";
import openapiTS, { astToString } from "openapi-typescript";

const folder = "src/api/generated";
const description = await json(stdin);
mkdirSync(folder, { recursive: true });
writeFileSync(`${folder}/schema.d.ts`, astToString(await openapiTS(description)));

const roles = Object.values(description.paths)
  .flatMap((path) => Object.values(path))
  .filter((operation) => operation["x-role"])
  .map((operation) => [operation.operationId, operation["x-role"]])
  .map(([name, role]) => `export const ${name} = "${role}";\n`);
writeFileSync(`${folder}/roles.ts`, roles.sort().join(""));
