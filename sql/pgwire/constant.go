package pgwire

import (
	"regexp"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
)

// A constant is a result of one value that needs no DuckDB. Pools ask for these on each of their connections.
type constant struct {
	cols  []sql.Column
	value any
}

var (
	ping = regexp.MustCompile(`(?i)^SELECT\s+1$`)
	// asyncpg sends this whenever a connection returns to its pool.
	unlockAll = regexp.MustCompile(`(?i)^SELECT\s+pg_advisory_unlock_all\(\)$`)
)

// constantOf returns nil unless a statement is a pool's check or the SHOW of a setting.
func (c *conn) constantOf(text string) *constant {
	one := func(name, of string, value any) *constant {
		return &constant{[]sql.Column{{Name: name, Type: of}}, value}
	}
	switch {
	case ping.MatchString(text):
		return one("1", "INTEGER", int32(1))
	case unlockAll.MatchString(text):
		return one("pg_advisory_unlock_all", "VARCHAR", "")
	}
	name := shownName(text)
	if value, ok := c.settings.get(name); ok {
		return one(name, "VARCHAR", value)
	}
	return nil
}

// shownName returns what follows SHOW, or "" for another statement.
func shownName(text string) string {
	if syntax.Verb(text) != "SHOW" {
		return ""
	}
	return strings.Trim(folded(syntax.WithoutComments(text, syntax.DuckDB)[len("show"):]), `"`)
}

func (k *constant) send(out sql.Output) error {
	if err := out.Columns(k.cols); err != nil {
		return err
	}
	if err := out.Row([]any{k.value}); err != nil {
		return err
	}
	return out.End()
}
