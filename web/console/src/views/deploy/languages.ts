import { sql } from "@codemirror/lang-sql";
import { yaml } from "@codemirror/lang-yaml";
import type { Extension } from "@codemirror/state";

const languages = { sql: sql(), yaml: yaml() };

export const languageOf = (file: string): Extension => (/\.sql$/i.test(file) ? languages.sql : languages.yaml);
