package sql

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"

	"github.com/weirstream/weir/sql/internal/stmt"
)

// SyntaxErrors gives statements to DuckDB's parser, as a session would. It returns the parser's message for each, or ""
// if there is none. Nothing runs, and no lake is needed.
func SyntaxErrors(ctx context.Context, statements []string) (messages []string, err error) {
	db, err := sql.Open("duckdb", "?threads=1&enable_external_access=false")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	messages = make([]string, len(statements))
	for i, statement := range statements {
		text, _, err := stmt.New(statement, "").Translate(nil)
		if err != nil { // it needs the value of a parameter, so only a session can tell
			continue
		}
		var tree []byte
		if err := db.QueryRowContext(ctx, "SELECT json_serialize_sql(?::VARCHAR)::VARCHAR", text).Scan(&tree); err != nil {
			return nil, err
		}
		var result struct {
			Type string `json:"error_type"`
			Text string `json:"error_message"`
		}
		if err := json.Unmarshal(tree, &result); err != nil {
			return nil, err
		}
		if result.Type == "parser" { // other errors say that it cannot serialize what it has parsed
			messages[i] = result.Text
		}
	}
	return messages, nil
}
