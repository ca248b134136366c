package pgwire

import (
	"context"
	_ "embed"
	"fmt"
	"hash/fnv"
	"regexp"
	"strings"

	"github.com/weirstream/weir/sql"
)

// catalogTables are the tables and functions of PostgreSQL's catalog that its clients ask
// for, as far as a lake has something to say.
//
//go:embed catalog.sql
var catalogTables string

// serverVersion is what clients go by: what they may ask for.
const serverVersion = "16.0"

var asksDatabase = regexp.MustCompile(`(?i)\bcurrent_(database|catalog)\(\)`)

var asksVersion = regexp.MustCompile(`(?i)\b(pg_catalog\s*\.\s*)?version\(\)`)

var asksCatalog = regexp.MustCompile(`(?i)\b(pg_[a-z_]+|information_schema|regclass)\b`)

// spelling is how PostgreSQL's clients write what DuckDB writes otherwise.
var spelling = []struct {
	from *regexp.Regexp
	to   string
}{
	{regexp.MustCompile(`(?i)\bOPERATOR\s*\(\s*pg_catalog\s*\.\s*([^)\s]+)\s*\)`), "$1"},
	{regexp.MustCompile(`(?i)\bCOLLATE\s+(pg_catalog\s*\.\s*)?"?(default|C)"?`), ""},
	{regexp.MustCompile(`(?i)::\s*(pg_catalog\s*\.\s*)?(regclass|regproc|regprocedure|regnamespace|oid|xid)\b(\[\])?`), "::BIGINT$3"},
	{regexp.MustCompile(`(?i)::\s*(pg_catalog\s*\.\s*)?(regtype|name|"char"|text|cstring)(\[\])?`), "::VARCHAR$3"},
	{regexp.MustCompile(`(?i)\bAS\s+(regclass|oid)\s*\)`), "AS BIGINT)"},
	{regexp.MustCompile(`(?i)\bjson_build_object\(`), "json_object("},
	{regexp.MustCompile(`(?i)::\s*pg_catalog\s*\.\s*`), "::"},
	{regexp.MustCompile(`(?i)\b(?:pg_catalog|information_schema)\s*\.\s*([a-z_0-9]+)\s*\(`), "$1("},
	{regexp.MustCompile(`(?i)\b(?:pg_catalog\s*\.\s*)?(pg_(?:class|namespace|attribute|type|database|roles|user|am|description|attrdef|index|constraint|proc|inherits|policy|statistic_ext|publication|publication_rel|publication_namespace|auth_members|settings|trigger|rewrite|collation|enum|range|tablespace|foreign_server|foreign_table|depend|sequence|matviews|tables|views|shdescription|extension|stat_user_tables))\b([^(]|$)`), "pgc.$1$2"},
	{regexp.MustCompile(`(?i)\binformation_schema\s*\.\s*(tables|columns|schemata|views)\b`), "pgi.$1"},
}

// translate writes a question to the catalog as DuckDB reads it, and answers others as
// they are.
func (c *conn) translate(ctx context.Context, text string) (string, error) {
	catalog := false
	text = sql.OutsideStrings(text, func(text string) string {
		text = asksDatabase.ReplaceAllString(text, "'lake'")
		text = asksVersion.ReplaceAllString(text, "'PostgreSQL "+serverVersion+" (Weir)'")
		catalog = asksCatalog.MatchString(text)
		if catalog {
			for _, s := range spelling {
				text = s.from.ReplaceAllString(text, s.to)
			}
		}
		return text
	})
	if catalog {
		return text, c.fill(ctx)
	}
	return text, nil
}

// fill writes what the lake has into the catalog.
func (c *conn) fill(ctx context.Context) error {
	tables, err := c.sql.Tables(ctx)
	if err != nil {
		return err
	}
	if !c.catalog {
		if err := c.sql.Declare(ctx, catalogTables); err != nil {
			return err
		}
		c.catalog = true
	}
	var spaces, classes, columns []string
	seen := map[string]bool{}
	for _, t := range tables {
		if !seen[t.Schema] {
			seen[t.Schema] = true
			spaces = append(spaces, fmt.Sprintf("(%d, %s)", number(t.Schema), quote(t.Schema)))
		}
		id := number(t.Schema + "\x00" + t.Name)
		classes = append(classes, fmt.Sprintf("(%d, %s, %d, %d, %d, %s)", id, quote(t.Name), number(t.Schema), len(t.Columns), t.Bytes, quote(t.View)))
		for i, col := range t.Columns {
			columns = append(columns, fmt.Sprintf("(%d, %s, %d, %d, %t, %s)", id, quote(col.Name), i+1, oidOf(kindOf(col.Type)), !col.Null, quote(col.Type)))
		}
	}
	var text strings.Builder
	for _, part := range []struct {
		into string
		rows []string
	}{{"pgc.spaces", spaces}, {"pgc.classes", classes}, {"pgc.columns", columns}} {
		fmt.Fprintf(&text, "DELETE FROM %s;", part.into)
		if len(part.rows) > 0 {
			fmt.Fprintf(&text, "INSERT INTO %s VALUES %s;", part.into, strings.Join(part.rows, ", "))
		}
	}
	return c.sql.Declare(ctx, text.String())
}

// kindOf is a type as results name it.
func kindOf(of string) string { return strings.ReplaceAll(of, ", ", ",") }

// number is the id of a name, the same on every connection.
func number(name string) uint32 {
	h := fnv.New32a()
	h.Write([]byte(name))
	return h.Sum32()>>2 + 20_000
}

func quote(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }

var _ = sql.Table{}
