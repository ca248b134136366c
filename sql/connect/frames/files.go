package frames

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
)

// FileColumns describe the file of each row. A scan reads them only if an expression asks for one.
type FileColumns struct {
	Fields   []column.Field // named input_file_name() and _metadata
	Argument syntax.Expr    // with which the source's table function has them
}

// A fileScan is a scan that has FileColumns.
type fileScan struct {
	*FileColumns
	home    *block
	table   *syntax.TableFunc // in home
	columns []named           // nil until one is read
}

// reaches reports whether the rows of a block still belong to single files of the scan.
func (f *fileScan) reaches(to *block) bool {
	b := f.home
	for b != nil && b != to && b.GroupBy == nil && !b.distinct {
		b = b.parent
	}
	return b != nil && b == to
}

func (s *scope) visibleScans() []*fileScan {
	return slices.DeleteFunc(slices.Clone(s.fileScans), func(f *fileScan) bool { return !f.reaches(s.rows) })
}

// fileColumn returns one of FileColumns, or a field of it.
func (s *scope) fileColumn(parts ...string) *match {
	scans := s.visibleScans()
	if len(scans) != 1 {
		check(wire.Unsupported(parts[0]+" here", "select it right after spark.read of Parquet, CSV, JSON or text"))
	}
	f := scans[0]
	if f.columns == nil {
		f.table.Call = &syntax.Call{Name: f.table.Call.Name, Args: append(slices.Clip(f.table.Call.Args), f.Argument)}
		for _, field := range f.Fields {
			c := s.newColumn(field)
			c.home, c.stored, c.table = f.home, true, f.table.Alias.Name.Name
			f.columns = append(f.columns, c)
		}
	}
	return matchName(f.columns, parts, 0)
}

// fileName returns the value of input_file_name(), and nil for any other call.
func (s *scope) fileName(c *syntax.Call) syntax.Expr {
	if !strings.EqualFold(c.Name.String(), "input_file_name") || len(c.Args) > 0 {
		return nil
	}
	return s.fileColumn("input_file_name()").ref()
}
