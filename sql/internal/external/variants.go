package external

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// ReadsVariant reports whether a text names a column that holds variants, or may select one with a star.
func ReadsVariant(f *stmt.Fragment, fields []deltalake.Field) bool {
	for _, c := range fields {
		for i := 0; f.Spark && i < len(f.Toks) && duck.HasVariant(c); i++ {
			if t := f.Toks[i]; strings.EqualFold(t.Text, c.Name) || t.Is("*") && !f.Token(i-1).Is("(") {
				return true
			}
		}
	}
	return false
}

// WithVariantBytes describes a copy of a table's version to the printer.
func (e *Reader) WithVariantBytes(
	ctx context.Context, r stmt.Ref, t *deltalake.Table, snap *deltalake.Snapshot,
) (*ducksql.Table, error) {
	if err := cmp.Or(e.lake.May(ctx, r.Path, catalog.Select), e.db.CheckOwned(snap.AllFiles())); err != nil {
		return nil, err
	}
	if r.Version == "" {
		e.lake.NoteRead(t, snap, nil)
	}
	fields := snap.Schema().Fields
	file, err := e.CopyOf(fmt.Sprint(snap.Fingerprint()), "variants.parquet", func(w io.Writer) error {
		return duck.ExportBytes(w, fields, snap.Scan(ctx, deltalake.ScanOptions{}))
	})
	return &ducksql.Table{From: sqltext.ReadParquet(file), Columns: fields}, err
}
