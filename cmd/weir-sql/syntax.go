package main

import (
	"context"
	"encoding/json"
	"io"

	"github.com/weirstream/weir/sql"
)

// syntaxFlag is how weir check asks for DuckDB's parser.
const syntaxFlag = "--check-syntax"

// checkSyntax reads a JSON array of statements, and writes one with their syntax errors.
func checkSyntax(ctx context.Context, in io.Reader, out io.Writer) error {
	var statements []string
	if err := json.NewDecoder(in).Decode(&statements); err != nil {
		return err
	}
	messages, err := sql.SyntaxErrors(ctx, statements)
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(messages)
}
