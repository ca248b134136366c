// Package bronze keeps the lines of files as they are. The parameter in names the files.
package bronze

import (
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/examples/medallion"
	"github.com/weirstream/weir/stream"
)

// Build is the job.
func Build(g *stream.Graph) error {
	lines := stream.Read(g, "lines", files.Lines(files.Source(stream.Param(g, "in", "examples/medallion/orders.txt"), stream.Text())))
	raw := stream.Map(lines, "raw", func(l files.Line[string]) medallion.Raw {
		return medallion.Raw{File: l.File, Line: l.Number, Text: l.Value}
	})
	stream.Write(raw, "bronze", delta.Table("bronze/orders"))
	return nil
}
