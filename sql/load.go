package sql

import (
	"context"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// Load runs COPY table [(columns)] FROM STDIN: it appends the rows of read in one commit. The statement is in DuckDB's
// dialect, and its options are the caller's concern.
func (s *Session) Load(ctx context.Context, text string, read RowReader, out Output) error {
	s.args = nil
	return s.noted(ctx, text, out, func(ctx context.Context, out Output) error {
		if err := s.semantics.change(ctx, s.semantics.current); err != nil {
			return err
		}
		return s.tx.around(ctx, stmt.New(text, s.within), out, func(out Output) error {
			text, err := s.lake.WithoutCatalog(ctx, text, syntax.Span{To: len(text)}, syntax.DuckDB)
			if err != nil {
				return err
			}
			insert, err := s.writer.Receive(ctx, stmt.New(text, s.within), read)
			if err != nil {
				return err
			}
			return s.run(ctx, stmt.New(insert, s.within), out)
		})
	})
}
