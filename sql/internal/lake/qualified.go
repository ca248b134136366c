package lake

import (
	"context"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// Catalog is the first part of a name such as lake.silver.orders, and the database of PostgreSQL's clients.
const Catalog = "lake"

// WithoutCatalog replaces the catalog in a statement's names by blanks, so that errors keep their positions. If the
// lake has a folder of that name, the names are those of nested folders, and stay.
func (l *Lake) WithoutCatalog(ctx context.Context, script string, span syntax.Span, d syntax.Dialect) (string, error) {
	var blanked []byte
	toks := syntax.Lex(span.Of(script), d)
	for i := 1; i+4 < len(toks); i++ {
		t := toks[i]
		if !t.IsName() || !strings.EqualFold(t.Text, Catalog) || toks[i-1].Is(".") || !toks[i+1].Is(".") || !toks[i+3].Is(".") {
			continue
		}
		c, err := l.Catalog(ctx)
		if err != nil {
			return "", err
		}
		if _, nested, err := c.Spelled(ctx, "", Catalog, false); nested || err != nil {
			return script, err
		}
		second := strings.ToLower(toks[i+2].Text)
		_, database, err := c.Spelled(ctx, "", second, false)
		if err != nil {
			return "", err
		}
		table := slices.ContainsFunc([]string{"table", "view", "exists", "from", "join", "into", "update", "to"}, toks[i-1].Is)
		if !table && !database && second != "main" && second != "information_schema" {
			continue // a column and its fields
		}
		if blanked == nil {
			blanked = []byte(script)
		}
		for _, part := range toks[i : i+2] {
			copy(blanked[span.From+part.From:], strings.Repeat(" ", part.To-part.From))
		}
	}
	if blanked == nil {
		return script, nil
	}
	return string(blanked), nil
}
