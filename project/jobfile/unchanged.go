package jobfile

import (
	"bytes"
	"context"
	"slices"

	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/sql/udf"
)

// Unchanged returns a stored job as the definition of a file, or nil if its author has changed the file or its
// functions since. compiled is what Compile has made of the file, or nil if it has refused it. The caller compares the
// parameters and the language.
func Unchanged(ctx context.Context, stored, compiled Definition, path string, text []byte, o Options) Definition {
	switch stored := stored.(type) {
	case *sqljob.Job:
		same := bytes.Equal(stored.Source(), text) && o.hasFunctions(stored.Used, stored.Routines)
		if next, ok := compiled.(*sqljob.Job); ok {
			same = next.KeepsPlanOf(stored)
		}
		if !same {
			return nil
		}
		if kept := stored.ForFile(ctx, path, o.forSQL(stored.Connectors())); kept != nil {
			return kept
		}
	case *flowjob.Flow:
		if next, ok := compiled.(*flowjob.Flow); ok && next.Repeats(stored.Text()) || compiled == nil &&
			stored.IsMadeOf(text, o.ReadFile) && o.hasFunctions(stored.Functions(), stored.Routines().Texts()) {
			return stored
		}
	}
	return nil
}

// hasFunctions reports whether the project or the lake still has some Python and SQL functions as they are.
func (o Options) hasFunctions(python udf.Bundle, routines map[string]string) bool {
	all, texts := udf.NewScope(o.Functions).All(), o.Functions.Routines().Texts()
	for _, f := range python {
		if !slices.ContainsFunc(all, func(now *udf.Function) bool { return now.ID() == f.ID() }) {
			return false
		}
	}
	for name, text := range routines {
		now, inProject := texts[name]
		if !inProject {
			r, err := streaming.FunctionOf(o.Tables, name)
			if r == nil || err != nil {
				return false
			}
			now = udf.Routines{name: r}.Texts()[name]
		}
		if now != text {
			return false
		}
	}
	return true
}
