package sql

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// runWithDigitNames runs a statement in DuckDB's dialect, in which a word such as 30d_sales is a name. DuckDB itself
// would read it as a number with an alias.
func (s *Session) runWithDigitNames(ctx context.Context, f *stmt.Fragment, out Output) error {
	quoted, names := syntax.QuoteDigitNames(f.Src)
	if names == nil {
		return s.run(ctx, f, out)
	}
	script := f.Script[:f.Offset] + quoted
	err := s.run(ctx, s.fragment(script, syntax.Span{From: f.Offset, To: len(script)}), out)
	if !isMeaningless(err) {
		return err
	}
	return fmt.Errorf("%w; %s is read as a name: if it is a number with an alias, write AS between the two",
		err, strings.Join(names, ", "))
}

// isMeaningless reports whether a statement has failed before it read or wrote a row, because of its syntax or names.
func isMeaningless(err error) bool {
	if e, ok := errors.AsType[*duckdb.Error](err); ok {
		return e.Type == duckdb.ErrorTypeBinder || e.Type == duckdb.ErrorTypeParser
	}
	return errors.As(err, new(*syntax.Error))
}
